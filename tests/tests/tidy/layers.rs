//! Imports between the folders of a crate go in one direction.

use std::path::Path;

use anyhow::Result;

use super::repository::{read, report, tracked_files};

/// Lines of code in a module and below it that name one of these paths.
fn imports(module: &str, paths: &[String]) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for file in tracked_files()?
        .iter()
        .filter(|file| file.with_extension("").starts_with(module))
    {
        for line in read(file)?.lines().filter(|line| !line.trim_start().starts_with("//")) {
            if paths.iter().any(|path| line.contains(path)) {
                found.push(format!("{}: {line}", file.display()));
            }
        }
    }
    Ok(found)
}

#[test]
fn the_domain_imports_only_modules_that_are_declared_earlier() -> Result<()> {
    let root = read(Path::new("lib/domain/src/lib.rs"))?;
    let layers: Vec<&str> = root
        .lines()
        .filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';'))
        .collect();
    assert_eq!(layers.last(), Some(&"apply"));
    let mut problems = Vec::new();
    for (position, layer) in layers.iter().enumerate() {
        let later = layers[position + 1..]
            .iter()
            .chain(&["{"])
            .map(|later| format!("crate::{later}"));
        problems.extend(imports(&format!("lib/domain/src/{layer}"), &later.collect::<Vec<_>>())?);
    }
    report(problems)
}

#[test]
fn cluster_commands_use_backups_and_both_use_roles() -> Result<()> {
    let above = ["commands::cluster", "commands::backup"].map(str::to_owned);
    report(
        [
            imports("cli/src/roles", &above)?,
            imports("cli/src/commands/backup", &above[..1])?,
        ]
        .concat(),
    )
}
