//! How the endpoints differ, in one table.

use waggle_domain::cluster::people::PersonKind;

use crate::arguments::Surface;
use crate::auth::Caller;

/// Whose calls get no end user's words, unless they name that user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Spared {
    /// Nobody's, except that a person's briefing has none.
    Nobody,
    /// Everybody's but a service's.
    People,
    Everybody,
}

/// Where a call has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    /// The form of its arguments and results.
    pub(crate) surface: Surface,
    spared: Spared,
    /// A model chooses what a service stores there, so a write without a project is for no end user.
    pub(super) keeps_notes_inside: bool,
    /// A replay is verbatim, and includes the words of deleted memories.
    pub(super) is_verbatim: bool,
}

#[rustfmt::skip]
impl Endpoint {
    pub(crate) const REST: Self =     Self { surface: Surface::Rest,  spared: Spared::Nobody,    keeps_notes_inside: false, is_verbatim: true };
    /// `/mcp`, and the endpoints with a part of its tools.
    pub(crate) const MCP: Self =      Self { surface: Surface::Mcp,   spared: Spared::Nobody,    keeps_notes_inside: false, is_verbatim: true };
    pub(crate) const AGENT: Self =    Self { surface: Surface::Agent, spared: Spared::Everybody, keeps_notes_inside: true, is_verbatim: false };
    pub(crate) const RESEARCH: Self = Self { surface: Surface::Rest,  spared: Spared::People,    keeps_notes_inside: false, is_verbatim: false };
}

impl Endpoint {
    /// For a resource or a completion, which has the endpoint's audience and no token budget.
    pub(crate) const fn unbudgeted(self) -> Self {
        Self {
            surface: Surface::Rest,
            ..self
        }
    }

    pub(super) fn hides_end_users(self, caller: &Caller, is_briefing: bool) -> bool {
        let is_service = caller.kind() == Some(PersonKind::Service);
        match self.spared {
            Spared::Nobody => is_briefing && !is_service,
            Spared::People => !is_service,
            Spared::Everybody => true,
        }
    }
}
