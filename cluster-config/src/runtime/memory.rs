//! The memory that this process may use.

use std::path::Path;

/// Assumed where the system does not say, as on macOS.
const ASSUMED_BYTES: u64 = 6 << 30;

/// The machine's memory, or less if a control group limits it.
pub fn usable() -> u64 {
    let text = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let total = text.lines().find_map(|line| {
        line.strip_prefix("MemTotal:")?
            .strip_suffix("kB")?
            .trim()
            .parse::<u64>()
            .ok()
    });
    let machine = total.map_or(ASSUMED_BYTES, |kilobytes| kilobytes << 10);
    of_control_group().map_or(machine, |limit| limit.min(machine))
}

/// What Linux's control groups allow.
pub fn of_control_group() -> Option<u64> {
    let groups = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    lowest(&groups, Path::new("/sys/fs/cgroup"))
}

/// A group's parents limit it too. In a container, only the last of them may be visible.
fn lowest(groups: &str, root: &Path) -> Option<u64> {
    let mut limits = Vec::new();
    for line in groups.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (mount, file) = match fields.next() {
            Some("") => (root.to_owned(), "memory.max"),
            Some(controllers) if controllers.split(',').any(|name| name == "memory") => {
                (root.join("memory"), "memory.limit_in_bytes")
            }
            _ => continue,
        };
        for group in Path::new(fields.next().unwrap_or_default().trim_start_matches('/')).ancestors() {
            let text = std::fs::read_to_string(mount.join(group).join(file)).unwrap_or_default();
            limits.extend(text.trim().parse::<u64>().ok());
        }
    }
    limits.into_iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_group_and_its_parents_counts() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("a/b/memory.max", "max\n"),
            ("a/memory.max", "500\n"),
            ("memory/memory.limit_in_bytes", "700\n"),
        ] {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        assert_eq!(lowest("0::/a/b\n", root.path()), Some(500));
        assert_eq!(lowest("3:cpu:/a\n4:memory:/docker/1\n", root.path()), Some(700));
        assert_eq!(lowest("0::/other\n", root.path()), None);
    }
}
