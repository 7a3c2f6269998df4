//! Where each item is from and who wrote it, without reading it.

use waggle_domain::base::id::Item;
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::graph::attributes::tags;

use super::filter::Compiled;
use super::{Filter, TenantIndex, each_bit};

/// Each name is empty if the item has none.
pub(crate) struct Origin<'a> {
    pub(crate) item: Item,
    pub(crate) at: i64,
    /// The path of a section's page.
    pub(crate) page: &'a str,
    pub(crate) session: &'a str,
    pub(crate) agent_key: &'a str,
    pub(crate) speaker: &'a str,
    /// The index has it only for a memory.
    pub(crate) author: &'a str,
}

impl TenantIndex {
    /// Visits all that passes a filter.
    pub(crate) fn visit_origins(
        &self,
        filter: &Filter,
        permissions: Option<&Permissions>,
        mut visit: impl FnMut(Origin<'_>),
    ) {
        self.with_segments(|segments| {
            for index in segments {
                let (columns, names) = (&index.columns, &index.names);
                let passing = Compiled::new(filter, names)
                    .permitted(permissions, names)
                    .passing(index);
                for slot in each_bit(&passing).map(|slot| slot as usize) {
                    let pages = columns
                        .tags(slot)
                        .iter()
                        .filter_map(|tag| tags::document(names.tags.name(*tag)));
                    visit(Origin {
                        item: columns.item[slot],
                        at: columns.when[slot],
                        page: pages.max().unwrap_or_default(),
                        session: names.sessions.name(columns.session[slot]),
                        agent_key: names.agents.name(columns.agent[slot]),
                        speaker: names.speakers.name(columns.speaker[slot]),
                        author: names.authors.name(columns.author[slot]),
                    });
                }
            }
        });
    }
}
