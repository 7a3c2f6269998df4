//! People in responses, and whose words a text is.

use std::sync::Arc;

use waggle_domain::base::kind::Confidence;
use waggle_domain::base::scope::Scope;
use waggle_domain::graph::attributes::Provenance;
use waggle_domain::state::curation::TAG;
use waggle_proto::wire;

use super::output;
use crate::auth::Caller;
use crate::people::Owners;
use crate::sharing::Sharing;

output! {
    #[derive(serde::Deserialize)]
    pub struct PersonName {
        id: String,
        name: String,
    }

    /// Absent for what the reader typed.
    pub(crate) struct Wording {
        /// Who wrote the present words.
        written_by?: String,
        /// `assistant`, `curated` or `pasted`.
        written_as?: &'static str,
        /// Who submitted a curated note, if that is not who said it.
        submitted_by?: String,
    }
}

impl PersonName {
    /// `None` for a credential that belongs to nobody.
    pub(crate) fn of(owner: &wire::PersonInfo) -> Option<Self> {
        (!owner.id.is_empty()).then(|| Self {
            id: owner.id.clone(),
            name: owner.name.clone(),
        })
    }
}

impl Wording {
    /// `written_by` is still an author. `ops::attribution` replaces it.
    pub(crate) fn of_memory(memory: &wire::Memory) -> Self {
        if !memory.editor.is_empty() {
            return Self {
                written_by: memory.editor.clone(),
                written_as: "",
                submitted_by: String::new(),
            };
        }
        let attributes = super::attributes(memory);
        // A pin makes a memory explicit, but does not make its words anybody's typing.
        let was_stored = memory.confidence == u32::from(Confidence::Explicit.number())
            && memory.version == 1
            && !memory.is_confirmed;
        let written_as = match () {
            () if was_stored => "",
            () if attributes.has(Provenance::Curated) => TAG,
            () if attributes.has(Provenance::Pasted) => "pasted",
            () if attributes.is_only_assistants() => "assistant",
            () => "",
        };
        if written_as == TAG && (attributes.has(Provenance::ToolOutput) || attributes.has(Provenance::ModelWorded)) {
            return Self {
                written_as,
                ..Self::default()
            };
        }
        let is_relayed = written_as == TAG && !memory.speaker.is_empty() && memory.speaker != memory.author;
        Self {
            written_by: if is_relayed { &memory.speaker } else { &memory.author }.clone(),
            submitted_by: if is_relayed {
                memory.author.clone()
            } else {
                String::new()
            },
            written_as,
        }
    }

    pub(crate) fn of_turn(turn: &wire::TurnHit) -> Self {
        Self {
            written_by: turn.author.clone(),
            submitted_by: String::new(),
            written_as: if turn.pasted { "pasted" } else { "" },
        }
    }
}

/// The authors of one response, as its reader knows them.
pub(crate) struct Names<'a> {
    reader: &'a Caller,
    owners: Owners,
    /// That of a tool's call. Lines then name a project or an agent that differs from it.
    pub(crate) scope: Option<&'a Scope>,
    /// Set for a tool's call. Lines then say if only members read them.
    pub(crate) sharing: Option<Arc<Sharing>>,
    /// False for an application's context, which compares and merges its lines one by one.
    pub(crate) keeps_line_breaks: bool,
}

impl<'a> Names<'a> {
    pub(crate) fn is_for_end_user(&self) -> bool {
        self.reader.identity.end_user.is_some()
    }

    pub(crate) const fn new(reader: &'a Caller, owners: Owners) -> Self {
        Self {
            reader,
            owners,
            scope: None,
            sharing: None,
            keeps_line_breaks: true,
        }
    }

    pub(crate) fn person(&self, author: &str) -> Option<PersonName> {
        let identity = &self.reader.identity;
        let own = identity.owner.as_ref().filter(|_| self.reader.is_own(author));
        PersonName::of(
            own.or_else(|| self.owners.get(author))
                .filter(|_| identity.end_user.is_none())?,
        )
    }

    /// Who submitted a note in somebody else's name. `None` if both credentials are one person's.
    pub(crate) fn submitter(&self, submitter: &str, speaker: &str) -> Option<String> {
        let person = |author: &str| {
            self.other(author).map(|_| {
                self.person(author)
                    .map_or_else(|| author.to_owned(), |person| person.id)
            })
        };
        (!submitter.is_empty() && person(submitter) != person(speaker))
            .then(|| self.other(submitter).unwrap_or_else(|| "you".to_owned()))
    }

    /// `None` for the reader under any of their credentials. The keys of an application all speak for its end user.
    pub(crate) fn other(&self, author: &str) -> Option<String> {
        let (identity, owner) = (&self.reader.identity, self.owners.get(author));
        let is_same_person = owner
            .zip(identity.owner.as_ref())
            .is_some_and(|(a, b)| a.id == b.id && !a.id.is_empty());
        let is_reader = is_same_person || self.reader.is_own(author) || identity.end_user.is_some();
        (!is_reader && !author.is_empty()).then(|| owner.map_or(author, |owner| &owner.name).to_owned())
    }
}
