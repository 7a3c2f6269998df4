//! How many projects a tenant can have. Each change rewrites the whole policy.

use super::{Projects, Refusal};
use crate::base::format::FormatVersion;

/// From format 9.
pub const PROJECTS_MAX: usize = 4_000;
const BYTES_MAX: usize = 1 << 20;
/// A stored policy has at most 16,384 numbers and as many lists, of which other settings may take 256.
const VALUES_MAX: usize = 16_000;
/// What quotes and a comma add to a text in a policy file.
const TEXT_OVERHEAD_BYTES: usize = 4;

/// One limited quantity.
struct Size {
    what: &'static str,
    count: usize,
    limit: usize,
    limit_before_format_9: usize,
}

impl Projects {
    fn sizes(&self) -> Vec<Size> {
        let list = self.list.to_stored();
        let entries = list.shared.unwrap_or_default();
        let lines = entries.iter().chain(&list.aliases).chain(&list.descriptions);
        let list_bytes: usize = lines.map(|line| line.len() + TEXT_OVERHEAD_BYTES).sum();
        let mut member_bytes = 0;
        for (_, entry) in self.entries.iter() {
            member_bytes += entry.name.len();
            member_bytes += entry.members.iter().map(|one| one.to_string().len()).sum::<usize>();
        }
        let lists: usize = self.to_policy().texts.values().map(|values| values.len()).sum();
        let size = |what, count, limit, limit_before_format_9| Size {
            what,
            count,
            limit,
            limit_before_format_9,
        };
        vec![
            size("entries in its list", entries.len(), PROJECTS_MAX, 64),
            size("further names of projects", list.aliases.len(), PROJECTS_MAX, 64),
            size("descriptions", list.descriptions.len(), PROJECTS_MAX, 64),
            size(
                "names with members of their own",
                self.entries.0.len(),
                PROJECTS_MAX,
                500,
            ),
            size("finished names", self.finished.len(), PROJECTS_MAX, 0),
            size("settings of projects", lists, VALUES_MAX, VALUES_MAX),
            size("bytes of members", member_bytes, BYTES_MAX, 64 << 10),
            size(
                "bytes of names, descriptions and members",
                list_bytes + member_bytes,
                BYTES_MAX,
                BYTES_MAX,
            ),
        ]
    }

    /// A tenant that is above a limit, as after a restore, can still make any change that adds nothing there.
    pub(super) fn check_size(&self, before: &Self, format: FormatVersion) -> Result<(), Refusal> {
        for (size, earlier) in self.sizes().into_iter().zip(before.sizes()) {
            let Size { what, count, .. } = size;
            let (limit, advice) = if format < FormatVersion::NINTH && count <= size.limit {
                (
                    size.limit_before_format_9,
                    "`waggle cluster finalize-upgrade` raises it",
                )
            } else {
                (
                    size.limit,
                    "cover projects with a pattern such as github.com/acme/*, and people with groups",
                )
            };
            if count > limit && count > earlier.count {
                return Err(Refusal::TooLarge(format!(
                    "nothing was changed: the tenant would have {count} {what}, and the limit is {limit}; {advice}"
                )));
            }
        }
        Ok(())
    }
}
