//! Reads the writes that wait for approval.

use crate::base::id::{MemoryId, Principal};
use crate::base::scope::Scope;
use crate::base::time::Millis;
use crate::governance::approval::Approvals;
use crate::graph::attributes::{extension, is_bookkeeping};
use crate::graph::transcript::storage::TurnChange;
use crate::state::command::{Command, Entry, Remember, TenantCommand};
use crate::state::curation::NoteChange;
use crate::state::guards;
use crate::state::handoff::StoreMessages;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

impl TenantRows<'_> {
    pub fn approvals(&self) -> Approvals {
        match self.get(TenantKey::Approvals) {
            Some(Row::Approvals(approvals)) => approvals,
            _ => Approvals::default(),
        }
    }

    /// The parts of one conversation that a requester has waiting, each with its approval.
    pub fn held_conversations(&self, requester: &Principal, scope: &Scope) -> Vec<(u64, StoreMessages)> {
        let (approvals, project) = (self.approvals(), scope.project_key());
        let own = approvals
            .pending()
            .filter(|approval| approval.requester == *requester && approval.projects.contains(&project));
        own.filter_map(|approval| match self.held(approval.id)?.command {
            Command::Tenant(TenantCommand::StoreMessages(held)) if held.scope.session_id == scope.session_id => {
                Some((approval.id, *held))
            }
            _ => None,
        })
        .collect()
    }

    /// The write of a pending approval.
    pub fn held(&self, id: u64) -> Option<Entry> {
        match self.get(TenantKey::Held(id)) {
            Some(Row::Held(entry)) => Some(*entry),
            _ => None,
        }
    }
}

/// The stored memory whose text a held write may quote.
pub(crate) fn quoted_memory(command: &Command) -> Option<MemoryId> {
    match command.as_tenant()? {
        TenantCommand::UpdateMemory(update) => Some(update.id),
        TenantCommand::SplitAlias(split) => Some(split.id),
        _ => None,
    }
}

/// What a held write says, as names and values: what an approver reads and what an erasure searches. Empty values are left out.
pub fn contents(command: &Command) -> Vec<(&'static str, String)> {
    let Command::Tenant(command) = command else {
        return Vec::new();
    };
    let mut all: Vec<(&'static str, String)> = Vec::new();
    let time = |at: Option<Millis>| at.map(|at| at.to_string()).unwrap_or_default();
    let weight = |thousandths: u32| format!("{}.{:03}", thousandths / 1_000, thousandths % 1_000);
    let tag = |stored: &String| match extension::parse(stored) {
        Some(("tag", value)) => ("tag", value.to_owned()),
        Some((key, value)) => ("attribute", format!("{key}: {value}")),
        None => ("tag", stored.clone()),
    };
    let remember = |all: &mut Vec<(&'static str, String)>, c: &Remember| {
        all.extend(c.turns.iter().map(|turn| (turn.role.word(), turn.text.clone())));
        for memory in &c.memories {
            all.push((memory.kind.word(), memory.content.clone()));
            let others = [("label", &memory.label), ("evidence", &memory.evidence.text)];
            let others = others.into_iter().filter(|(_, text)| **text != memory.content);
            all.extend(others.map(|(name, text)| (name, text.clone())));
            all.extend(memory.tags.iter().filter(|one| !is_bookkeeping(one)).map(tag));
            all.extend([
                ("source_prompt", memory.source_prompt.clone()),
                ("metadata", memory.metadata.clone()),
                ("valid_from", time(memory.valid_from)),
                ("valid_to", time(memory.valid_to)),
            ]);
        }
        all.extend(c.links.iter().map(|link| ("link", link.reason.clone())));
    };
    match command {
        TenantCommand::Remember(c) => remember(&mut all, c),
        TenantCommand::RememberLinked(c) => {
            remember(&mut all, &c.remember);
            all.extend(c.supersedes.iter().map(|(id, _)| ("supersedes", id.to_string())));
            all.extend(c.turn_links.iter().map(|link| ("memory", link.memory.to_string())));
        }
        TenantCommand::CurateNotes(c) => {
            all = contents(&TenantCommand::Curate(Box::new(c.curate.clone())).into());
            for (id, change) in &c.changes {
                match change {
                    NoteChange::Confirm(evidence) => {
                        all.extend([("confirm", id.to_string()), ("evidence", evidence.text.clone())])
                    }
                    NoteChange::Demote => all.push(("demote", id.to_string())),
                    NoteChange::Retire | NoteChange::RetireBy(_) => all.push(("retire", id.to_string())),
                }
            }
        }
        TenantCommand::Curate(c) => {
            remember(&mut all, &c.remember);
            for link in &c.links {
                let name = if link.relationship.is_conflict() {
                    "supersedes"
                } else {
                    "memory"
                };
                all.push((name, link.target.to_string()));
            }
            all.extend(c.retired.iter().map(|id| ("retire", id.to_string())));
        }
        TenantCommand::UpdateMemory(c) => {
            let cleared = |text: String| if text.is_empty() { "(none)".to_owned() } else { text };
            let reopens = c.valid_to == Some(crate::state::command::UpdateMemory::NO_END);
            all.extend([
                ("content", c.content.clone().unwrap_or_default()),
                ("label", c.label.clone().unwrap_or_default()),
                ("memory", c.id.to_string()),
                ("metadata", c.metadata.clone().map(cleared).unwrap_or_default()),
                ("valid_from", time(c.valid_from)),
                (
                    "valid_to",
                    if reopens {
                        cleared(String::new())
                    } else {
                        time(c.valid_to)
                    },
                ),
                ("note", c.note.clone()),
            ]);
            all.extend(c.tags.iter().flatten().filter(|one| !is_bookkeeping(one)).map(tag));
            if c.tags.as_ref().is_some_and(Vec::is_empty) {
                all.push(("tag", cleared(String::new())));
            }
        }
        TenantCommand::StoreLink(c) => all.extend([
            ("relationship", c.relationship.word().to_owned()),
            ("source", c.source.to_string()),
            ("target", c.target.to_string()),
            ("weight", weight(c.weight_thousandths)),
        ]),
        TenantCommand::UpdateLink(c) => {
            all.extend([("link", c.id.to_string()), ("weight", weight(c.weight_thousandths))])
        }
        TenantCommand::ResolveConflict(c) => all.extend([
            ("conflict", c.link.to_string()),
            ("winner", c.winner.map_or("both".to_owned(), |id| id.to_string())),
            ("valid_to", time(c.valid_to)),
            ("note", c.note.clone()),
        ]),
        TenantCommand::Canonicalize(c) => {
            all.push(("keep", c.canonical.to_string()));
            all.extend(c.memories.iter().map(|id| ("merge", id.to_string())));
        }
        TenantCommand::StoreMessages(c) => all.extend(
            c.messages
                .iter()
                .map(|new| (new.turn.role.word(), new.turn.text.clone())),
        ),
        TenantCommand::DeleteMemory { id, .. } => all.push(("memory", id.to_string())),
        TenantCommand::Forget(c) => {
            all.extend(c.memories.iter().map(|id| ("memory", id.to_string())));
            all.extend(c.turns.iter().map(|id| ("turn", id.to_string())));
        }
        TenantCommand::UndoCuration(c) => all.extend(c.memories.iter().map(|id| ("memory", id.to_string()))),
        TenantCommand::ChangeTurns(c) => {
            if let TurnChange::Delete(ids) = &c.change {
                all.extend(ids.iter().map(|id| ("turn", id.to_string())));
            }
        }
        TenantCommand::SplitAlias(c) => all.extend([("alias", c.alias.clone()), ("memory", c.id.to_string())]),
        _ => {}
    }
    all.retain(|(_, value)| !value.is_empty());
    all
}

/// The free text among the [`contents`] of a held write, without IDs, times and numbers.
pub fn texts(command: &Command) -> Vec<(&'static str, String)> {
    const OTHERS: [&str; 7] = [
        "memory",
        "retire",
        "supersedes",
        "conflict",
        "winner",
        "valid_from",
        "valid_to",
    ];
    let mut all = contents(command);
    all.retain(|(name, _)| command.guards().redaction == guards::Redaction::Request && !OTHERS.contains(name));
    all
}
