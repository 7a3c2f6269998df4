//! A short way for tests to say what an erasure searches for.

use waggle_domain::base::id::Principal;
use waggle_domain::governance::erasure::Target;
use waggle_domain::governance::erasure::record::Name;
use waggle_domain::query::erasure::search::{Found, Search};
use waggle_domain::query::erasure::select::{Cursor, Matcher};
use waggle_domain::state::tables::typed::TenantRows;

/// What to erase.
#[derive(Clone, Copy)]
pub(crate) enum Selector<'a> {
    /// A session of one project, given by its key, or of any.
    Session {
        project: Option<&'a str>,
        id: &'a str,
    },
    Author(&'a Principal),
    Text(Matcher<'a>),
}

impl Selector<'_> {
    /// Adds the targets in the page after `cursor`. Returns where to continue, or `None` at the end.
    pub(crate) fn scan_page(self, rows: TenantRows<'_>, cursor: Cursor, targets: &mut Vec<Target>) -> Option<Cursor> {
        let mut found = Found::default();
        let next = Search::from(self).scan_page(rows, cursor, &mut found);
        targets.append(&mut found.targets);
        next
    }
}

impl<'a> From<Selector<'a>> for Search<'a> {
    fn from(selector: Selector<'a>) -> Self {
        match selector {
            Selector::Text(matcher) => Self::Pattern(matcher),
            Selector::Author(author) => Self::Names([Name::Author(author.0.clone())].into()),
            Selector::Session { project, id } => {
                let (id, project) = (id.to_owned(), project.map(str::to_owned));
                Self::Names(
                    [Name::Session {
                        id,
                        project,
                        author: None,
                    }]
                    .into(),
                )
            }
        }
    }
}
