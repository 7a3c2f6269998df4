//! How many projects a tenant can have. Each change rewrites the whole policy.

use std::collections::BTreeMap;

use super::{Projects, Refusal};
use crate::base::scope::name_key;
use crate::governance::members::Entries;
use crate::governance::repositories::{check_entry, is_shared_name};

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
}

impl Projects {
    fn sizes(&self) -> Vec<Size> {
        let list = self.list.to_stored();
        let entries = list.shared;
        let lines = entries.iter().chain(&list.aliases).chain(&list.descriptions);
        let list_bytes: usize = lines.map(|line| line.len() + TEXT_OVERHEAD_BYTES).sum();
        let mut member_bytes = 0;
        for (_, entry) in self.entries.iter() {
            member_bytes += entry.name.len();
            member_bytes += entry.members.iter().map(|one| one.to_string().len()).sum::<usize>();
        }
        let lists: usize = self.to_policy().texts.values().map(|values| values.len()).sum();
        let size = |what, count, limit| Size { what, count, limit };
        vec![
            size("entries in its list", entries.len(), PROJECTS_MAX),
            size("further names of projects", list.aliases.len(), PROJECTS_MAX),
            size("descriptions", list.descriptions.len(), PROJECTS_MAX),
            size("names with members of their own", self.entries.0.len(), PROJECTS_MAX),
            size("finished names", self.finished.len(), PROJECTS_MAX),
            size("settings of projects", lists, VALUES_MAX),
            size("bytes of members", member_bytes, BYTES_MAX),
            size(
                "bytes of names, descriptions and members",
                list_bytes + member_bytes,
                BYTES_MAX,
            ),
        ]
    }

    /// The list for a tenant that shared every project without one: what it stores, and what has members. `*` if those exceed a limit.
    pub fn first_list(stored: Vec<String>, members: &Entries) -> Vec<String> {
        let mut in_use = BTreeMap::new();
        for (key, entry) in members.iter() {
            in_use.insert(key.to_owned(), entry.name.clone());
            // Members are given to a name and all below it, also before those projects hold anything.
            in_use.insert(format!("{key}/*"), format!("{}/*", entry.name));
        }
        for name in stored {
            in_use.insert(name_key(&name), name);
        }
        let is_listable = |name: &String| is_shared_name(name) && name != "*" && check_entry(name).is_ok();
        let names = Vec::from_iter(in_use.into_values().filter(is_listable));
        let mut listed = Self::default();
        listed.list.set_entries(&names);
        if listed.check_size(&Self::default()).is_err() {
            return vec!["*".to_owned()];
        }
        names
    }

    /// A tenant that is above a limit, as after a restore, can still make any change that adds nothing there.
    pub(super) fn check_size(&self, before: &Self) -> Result<(), Refusal> {
        for (size, earlier) in self.sizes().into_iter().zip(before.sizes()) {
            let Size { what, count, limit } = size;
            if count > limit && count > earlier.count {
                return Err(Refusal::TooLarge(format!(
                    "nothing was changed: the tenant would have {count} {what}, and the limit is {limit}; cover projects with \
                     a pattern such as github.com/acme/*, and people with groups"
                )));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_first_list_has_the_shared_projects_or_admits_all_if_they_are_too_many() {
        let first = |stored| Projects::first_list(stored, &Entries::default());
        let stored = ["Shop", "", "*", ".all", "shop/users/ida"].map(str::to_owned);
        assert_eq!(first(stored.to_vec()), ["Shop"]);
        let many = (0..=PROJECTS_MAX).map(|number| format!("client-{number}"));
        assert_eq!(first(many.collect()), ["*"]);
    }
}
