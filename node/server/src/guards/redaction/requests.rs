//! Which texts of each request are stored.
//!
//! A call does not compile until its request is listed here. The patterns name every field for the same reason: a new
//! field must be redacted or explicitly passed over.

use prost::Message;
use waggle_domain::base::id::{LinkId, MemoryId};
use waggle_domain::graph::attributes::{extension, is_bookkeeping};
use waggle_formats::redaction::{Error, Pass};
use waggle_proto::wire::curation_request::{Action as Curation, Add};
use waggle_proto::wire::pending_write::Kind;
use waggle_proto::wire::transcripts_request::{Action, NewTurn, Put};
use waggle_proto::wire::{self, CallContext};

use crate::error::CallError;

/// What decides the project of a write.
#[derive(Clone)]
pub(crate) enum Target {
    Project(String),
    Memory(MemoryId),
    Link(LinkId),
}

/// The caller and the target of a write; `None` for a request that stores no text.
pub(crate) type Destination = Option<(Option<CallContext>, Target)>;

pub(crate) trait Redactable: Message + 'static {
    fn destination(&self) -> Result<Destination, CallError>;

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error>;
}

macro_rules! stores_no_text {
    ($($request:ident),* $(,)?) => {
        $(
            impl Redactable for wire::$request {
                fn destination(&self) -> Result<Destination, CallError> {
                    Ok(None)
                }

                fn redact(&mut self, _: &mut Pass<'_>, _: &str) -> Result<(), Error> {
                    Ok(())
                }
            }
        )*
    };
}

stores_no_text! {
    CanonicalizeRequest,
    ClearRequest,
    DeleteMemoryRequest,
    DiffRequest,
    DuplicatesRequest,
    HistoryRequest,
    ListConflictsRequest,
    ListScopesRequest,
    ListSourcesRequest,
    NoteUseRequest,
    PrepareWriteRequest,
    PrimeRequest,
    QueryRequest,
    ResolveHandlesRequest,
    RelatedRequest,
    RemovePagesRequest,
    ReplayRequest,
    SplitAliasRequest,
    StatsRequest,
    StoreLinkRequest,
    TimelineRequest,
    TopicsRequest,
    UpdateLinkRequest,
}

/// Its handler redacts each page once that is parsed, so that a comment or one refused page stops nothing.
impl Redactable for wire::ImportPagesRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        Ok(None)
    }

    fn redact(&mut self, _: &mut Pass<'_>, _: &str) -> Result<(), Error> {
        Ok(())
    }
}

fn in_scope(context: Option<&CallContext>, scope: Option<&wire::Scope>) -> Destination {
    let project = scope.map(|scope| scope.project.clone()).unwrap_or_default();
    Some((context.cloned(), Target::Project(project)))
}

impl Redactable for wire::ObserveRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        Ok(in_scope(self.context.as_ref(), self.scope.as_ref()))
    }

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error> {
        let Self {
            user_message,
            assistant_response,
            context: _,
            scope: _,
            observed_at: _,
            utc_offset_minutes: _,
        } = self;
        pass.text(project, "user_message", user_message)?;
        pass.text(project, "assistant_response", assistant_response)?;
        Ok(())
    }
}

fn redact_attributes(pass: &mut Pass<'_>, project: &str, list: Option<&mut wire::TagList>) -> Result<(), Error> {
    let all = list.into_iter().flat_map(|list| &mut list.tags);
    for entry in all.filter(|one| extension::parse(one).is_some() && !is_bookkeeping(one)) {
        extension::edit_text(entry, |text| pass.text(project, "attributes", text))?;
    }
    Ok(())
}

impl Redactable for wire::StoreMemoryRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        Ok(in_scope(self.context.as_ref(), self.scope.as_ref()))
    }

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error> {
        let Self {
            label,
            content,
            tags,
            source_prompt,
            metadata,
            transcript,
            span_start,
            span_end,
            context: _,
            scope: _,
            kind: _,
            valid_from: _,
            valid_to: _,
            supersedes: _,
            stable_id: _,
            attributes,
            lists_nearest: _,
            copy_of: _,
            copied_version: _,
            moves: _,
            waits_for_nearest: _,
            is_stated: _,
            request: _,
        } = self;
        redact_attributes(pass, project, attributes.as_mut())?;
        pass.text(project, "label", label)?;
        pass.text(project, "content", content)?;
        pass.text(project, "source_prompt", source_prompt)?;
        for tag in tags {
            pass.text(project, "tags", tag)?;
        }
        if let Some(transcript) = transcript {
            let edits = pass.text(project, "transcript", transcript)?;
            *span_start = span_start.map(|offset| edits.start(offset));
            *span_end = span_end.map(|offset| edits.end(offset));
        }
        pass.json_text(project, "metadata", metadata)
    }
}

impl Redactable for wire::UpdateMemoryRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        let id = wire::memory_id("node_id", &self.id)?;
        Ok(Some((self.context.clone(), Target::Memory(id))))
    }

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error> {
        let Self {
            label,
            content,
            tags,
            note,
            metadata,
            context: _,
            id: _,
            expected_version: _,
            valid_from: _,
            valid_to: _,
            request: _,
            edits_passage: _,
            attributes,
        } = self;
        redact_attributes(pass, project, attributes.as_mut())?;
        if let Some(label) = label {
            pass.text(project, "label", label)?;
        }
        if let Some(content) = content {
            pass.text(project, "content", content)?;
        }
        if let Some(list) = tags {
            for tag in &mut list.tags {
                pass.text(project, "tags", tag)?;
            }
        }
        if let Some(metadata) = metadata {
            pass.json_text(project, "metadata", metadata)?;
        }
        pass.text(project, "note", note).map(drop)
    }
}

impl Redactable for wire::DecomposeRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        Ok(in_scope(self.context.as_ref(), self.scope.as_ref()))
    }

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error> {
        let Self {
            content,
            about,
            context: _,
            scope: _,
        } = self;
        pass.text(project, "content", content)?;
        pass.text(project, "context", about).map(drop)
    }
}

impl Redactable for wire::ResolveConflictRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        let id = wire::link_id("edge_id", &self.link_id)?;
        Ok(Some((self.context.clone(), Target::Link(id))))
    }

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error> {
        let Self {
            note,
            context: _,
            link_id: _,
            winner: _,
            valid_to: _,
        } = self;
        pass.text(project, "resolution_note", note).map(drop)
    }
}

/// Its handler redacts, because it must first recognise the messages that are stored with their unmasked text.
impl Redactable for wire::HandoffRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        Ok(None)
    }

    fn redact(&mut self, _: &mut Pass<'_>, _: &str) -> Result<(), Error> {
        Ok(())
    }
}

impl Redactable for wire::TranscriptsRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        Ok(match &self.action {
            Some(Action::Put(put)) => in_scope(self.context.as_ref(), put.scope.as_ref()),
            Some(
                Action::Decode(_)
                | Action::List(_)
                | Action::Stats(_)
                | Action::Sweep(_)
                | Action::Delete(_)
                | Action::Scan(_),
            )
            | None => None,
        })
    }

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error> {
        let Some(Action::Put(Put { turns, scope: _ })) = &mut self.action else {
            return Ok(());
        };
        for (index, turn) in turns.iter_mut().enumerate() {
            let NewTurn {
                text,
                links,
                role: _,
                observed_at: _,
            } = turn;
            let edits = pass.text(project, &format!("the text of turn {index}"), text)?;
            for link in links {
                link.start = link.start.map(|offset| edits.start(offset));
                link.end = link.end.map(|offset| edits.end(offset));
            }
        }
        Ok(())
    }
}

impl Redactable for wire::CurationRequest {
    fn destination(&self) -> Result<Destination, CallError> {
        Ok(match &self.action {
            Some(Curation::Apply(apply)) => in_scope(self.context.as_ref(), apply.scope.as_ref()),
            Some(Curation::Pending(_) | Curation::Read(_) | Curation::Undo(_)) | None => None,
        })
    }

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error> {
        let Some(Curation::Apply(apply)) = &mut self.action else {
            return Ok(());
        };
        for cited in &mut apply.confirm {
            match pass.text(project, "quote", &mut cited.quote) {
                Err(Error::Refused { .. }) => cited.quote.clear(),
                other => drop(other?),
            }
        }
        for add in &mut apply.add {
            let Add {
                content,
                quote,
                kind: _,
                tag: _,
                turn_index: _,
                supersedes: _,
                // Only names from a turn are kept, as the rules left them for the model.
                files: _,
                demoted: _,
            } = add;
            // A quote that changes no longer matches its turn, which was stored before the rule.
            match pass
                .text(project, "content", content)
                .and_then(|_| pass.text(project, "quote", quote))
            {
                // The handler skips an empty memory, and applies the others.
                Err(Error::Refused { .. }) => content.clear(),
                other => drop(other?),
            }
        }
        Ok(())
    }
}

impl Redactable for wire::PendingWrite {
    fn destination(&self) -> Result<Destination, CallError> {
        match &self.kind {
            Some(Kind::Store(request)) => request.destination(),
            Some(Kind::Update(request)) => request.destination(),
            Some(Kind::Decompose(request)) => request.destination(),
            Some(Kind::Message(message)) => Ok(in_scope(None, message.scope.as_ref())),
            None => Ok(None),
        }
    }

    fn redact(&mut self, pass: &mut Pass<'_>, project: &str) -> Result<(), Error> {
        match &mut self.kind {
            Some(Kind::Store(request)) => request.redact(pass, project),
            Some(Kind::Update(request)) => request.redact(pass, project),
            Some(Kind::Decompose(request)) => request.redact(pass, project),
            Some(Kind::Message(message)) => pass.text(project, "content", &mut message.text).map(drop),
            None => Ok(()),
        }
    }
}
