//! One step of clearing a scope: project after project, first memories, then sessions with their turns. A step ends when
//! it has touched as many rows as the command allows, and says where the next one goes on.

use std::collections::BTreeSet;

use super::removal;
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{Item, MemoryId, Principal, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::{Scope, name_key};
use crate::base::statement::Fingerprint;
use crate::graph::memory::Memory;
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::Session;
use crate::query::ownership::Sources;
use crate::state::clear::{Clear, ClearPhase, ClearPoint, ClearTarget, Cleared};
use crate::state::outcome::Outcome;
use crate::state::recovery::RemovalRow;
use crate::state::tables::TenantKey;

/// Memories, turns or sessions read at once.
const PAGE: usize = 64;

fn apply_step(tx: &mut Transaction<'_>, command: &Clear) -> Outcome {
    let mut step = Step {
        target: &command.target,
        left: i64::from(command.rows_max.clamp(1, Clear::ROWS_MAX)),
        done: Cleared::default(),
    };
    let mut at = match &command.from {
        Some(point) => Some(point.clone()),
        None => first_point(tx, &command.target),
    };
    while let Some(point) = at.take_if(|_| step.left > 0) {
        at = match point.phase {
            ClearPhase::Memories(after) => Some(step.memories(tx, point.project, after)),
            ClearPhase::Turns => step.turns(tx, point.project),
        };
    }
    // The last step, so that it also finds the held edits of the memories that are gone now.
    if at.is_none() {
        super::approvals::clear(tx, &command.target);
    }
    let mut done = step.done;
    done.receipt = tx.receipt_of_step(&[format!("{:?}", command.target).as_bytes()]);
    done.next = at;
    Outcome::Cleared(Box::new(done))
}

fn first_point(tx: &Transaction<'_>, target: &ClearTarget) -> Option<ClearPoint> {
    let project = match target {
        ClearTarget::Project(name)
        | ClearTarget::Session {
            project: Some(name), ..
        } => Some(name_key(name)),
        ClearTarget::All | ClearTarget::Session { project: None, .. } => tx.rows().project_keys("", 1).pop(),
    };
    Some(ClearPoint {
        project: project?,
        phase: ClearPhase::Memories(None),
    })
}

struct Step<'a> {
    target: &'a ClearTarget,
    /// Rows that may still be touched; below 1 the step ends.
    left: i64,
    done: Cleared,
}

impl Step<'_> {
    fn memories(
        &mut self,
        tx: &mut Transaction<'_>,
        project: String,
        mut after: Option<(Fingerprint, MemoryId)>,
    ) -> ClearPoint {
        // A session that a project does not know has no evidence there.
        if let ClearTarget::Session { session, .. } = self.target
            && tx.rows().session(&project, session).is_none()
        {
            self.left -= 1;
            let phase = ClearPhase::Turns;
            return ClearPoint { project, phase };
        }
        let page = tx.rows().memories_of_project(&project, after, PAGE);
        let is_last = page.len() < PAGE;
        let count = page.len();
        let mut visited = 0;
        for place in page {
            if self.left <= 0 {
                break;
            }
            if let Some(memory) = tx.rows().memory(place.1) {
                self.memory(tx, &memory);
            }
            after = Some(place);
            visited += 1;
        }
        let phase = if is_last && visited == count {
            ClearPhase::Turns
        } else {
            ClearPhase::Memories(after)
        };
        ClearPoint { project, phase }
    }

    fn memory(&mut self, tx: &mut Transaction<'_>, memory: &Memory) {
        match self.target {
            ClearTarget::All | ClearTarget::Project(_) => self.delete(tx, memory),
            ClearTarget::Session { session, .. } if tx.format >= FormatVersion::FIFTH => {
                self.withdraw(tx, memory, session)
            }
            ClearTarget::Session { session, .. } => self.memory_of_session(tx, memory, session),
        }
    }

    fn delete(&mut self, tx: &mut Transaction<'_>, memory: &Memory) {
        removal::reopen_replaced(tx, memory);
        let tombstone = removal::delete_memory(tx, memory);
        let kind = self.done.memories_by_kind.get_mut(usize::from(memory.kind.number()));
        if let Some(count) = kind {
            *count += 1;
        }
        self.done.links += u64::from(tombstone.deleted_links);
        let rows = [
            4,
            memory.version.min(Memory::VERSIONS_KEPT_MAX),
            memory.evidence_count.min(Memory::EVIDENCE_KEPT_MAX),
            tombstone.deleted_links.saturating_mul(4),
        ];
        self.left -= rows.into_iter().map(i64::from).sum::<i64>();
    }

    /// Takes the session's support from a memory, which goes if it has no other.
    fn withdraw(&mut self, tx: &mut Transaction<'_>, memory: &Memory, session: &str) {
        let leaves = &|scope: &Scope, _: &Principal| scope.session_id == session;
        let Some(sources) = Sources::read(tx.rows(), memory.id) else {
            return;
        };
        self.left -= i64::try_from(sources.all.len() + sources.versions.len() + 1).unwrap_or(0);
        let lost = sources
            .all
            .iter()
            .filter(|source| !source.is_withdrawn && source.leaves(leaves))
            .count();
        if lost == 0 && memory.scope.session_id != session {
            // An edit may name a session that the memory has since left.
            super::contribution::detach_edits(tx, &sources, |named| named == session);
            return;
        }
        if !sources.outlives(leaves) {
            // The newest replacement goes first, so that each reopens the one before it.
            let mut chain = vec![memory.id];
            while let Some(next) = chain
                .last()
                .and_then(|id| Sources::read(tx.rows(), tx.rows().memory(*id)?.superseded_by?))
                && next.memory.scope.project_key() == memory.scope.project_key()
                && !next.outlives(leaves)
                && !chain.contains(&next.memory.id)
            {
                chain.push(next.memory.id);
            }
            for id in chain.into_iter().rev() {
                tx.rows().memory(id).iter().for_each(|memory| self.delete(tx, memory));
            }
            return;
        }
        super::contribution::detach_edits(tx, &sources, |_| true);
        if let Some(heir) = sources.heir(leaves).filter(|_| memory.scope.session_id == session) {
            let scope = Scope {
                project: memory.scope.project.clone(),
                ..heir.evidence.scope.clone()
            };
            tx.rewrite_memory(Memory {
                scope,
                ..memory.clone()
            });
        }
        removal::take_evidence(tx, memory.id, |one| one.scope.session_id == session);
        self.done.evidence += lost as u64;
    }

    /// Until format 4: a memory that rests on the session alone goes; another one loses only that evidence and its name.
    fn memory_of_session(&mut self, tx: &mut Transaction<'_>, memory: &Memory, session: &str) {
        let most = usize::try_from(Memory::EVIDENCE_KEPT_MAX)
            .unwrap_or(usize::MAX)
            .saturating_add(1);
        let evidence = tx.rows().evidence(memory.id, most);
        self.left -= i64::try_from(evidence.len()).unwrap_or(i64::MAX).saturating_add(1);
        let of_session = |scope: &Scope| scope.session_id == session;
        // Newest first: the last one is the oldest that stays.
        let stays = evidence
            .iter()
            .rfind(|(_, e)| !of_session(&e.scope))
            .map(|(_, e)| e.scope.clone());
        let Some(stays) = stays else {
            // One without evidence, as imports may bring it, belongs to the session that it names.
            if !evidence.is_empty() || of_session(&memory.scope) {
                removal::reopen_reworded(tx, memory);
                self.delete(tx, memory);
            }
            return;
        };
        let stays_with = evidence.iter().filter(|(_, e)| !of_session(&e.scope)).count();
        let mut turns = BTreeSet::new();
        for (number, lost) in evidence.iter().filter(|(_, e)| of_session(&e.scope)) {
            removal::record_evidence(tx, memory.id, *number, lost);
            tx.delete(TenantKey::Evidence(memory.id, *number));
            tx.set_flag(RemovalFlag::gone(lost.id));
            turns.extend(lost.turn.as_ref().map(|span| span.turn));
            self.done.evidence += 1;
        }
        removal::unlink_from_turns(tx, &turns, memory.id);
        if stays_with < evidence.len() {
            // It is no longer found under the session.
            tx.changed(Item::Memory(memory.id));
        }
        if of_session(&memory.scope) {
            let mut renamed = memory.clone();
            renamed.scope.session_id = stays.session_id;
            renamed.scope.agent_id = stays.agent_id;
            tx.rewrite_memory(renamed);
        }
    }

    fn turns(&mut self, tx: &mut Transaction<'_>, project: String) -> Option<ClearPoint> {
        let sessions: Vec<Session> = match self.target {
            ClearTarget::Session { session, .. } => tx.rows().session(&project, session).into_iter().collect(),
            ClearTarget::All | ClearTarget::Project(_) => tx.rows().sessions(Some(&project), PAGE),
        };
        for session in &sessions {
            if self.left <= 0 || !self.session(tx, &project, session) {
                return Some(ClearPoint {
                    project,
                    phase: ClearPhase::Turns,
                });
            }
        }
        if sessions.len() == PAGE {
            return Some(ClearPoint {
                project,
                phase: ClearPhase::Turns,
            });
        }
        self.after_project(tx, &project)
    }

    /// Deletes a session's turns from the first on, then the session; false while turns are left.
    fn session(&mut self, tx: &mut Transaction<'_>, project: &str, session: &Session) -> bool {
        while self.left > 0 {
            let turns = tx.rows().turns_of_session(project, &session.session_id, PAGE);
            if turns.is_empty() {
                if !session.session_id.is_empty() {
                    tx.count(project, |c| c.sessions = c.sessions.saturating_sub(1));
                    self.done.sessions += 1;
                }
                removal::record_session(tx, project, &session.session_id);
                tx.delete(TenantKey::Session(project.to_owned(), session.session_id.clone()));
                // Its title is what was said first.
                tx.set_flag(RemovalFlag::TitleRemoved(project, &session.session_id));
                self.left -= 1;
                return true;
            }
            for (index, id) in turns {
                self.turn(tx, project, &session.session_id, index, id);
            }
        }
        false
    }

    fn turn(&mut self, tx: &mut Transaction<'_>, project: &str, session: &str, index: u32, id: TurnId) {
        // A rule of the whole team is in no project that is cleared, but may be linked to this prompt.
        if tx.stores_facts()
            && let Some(turn) = tx.rows().turn_row(id)
        {
            for rule in turn.memories {
                removal::take_evidence(tx, rule, |link| {
                    link.is_prompt_link() && link.turn.as_ref().is_some_and(|span| span.turn == id)
                });
            }
        }
        removal::delete_turn_rows(tx, project, session, index, id);
        self.done.turns += 1;
        self.left -= 3;
    }

    /// The next project; after the last one of all, the labels of agents go, too.
    fn after_project(&mut self, tx: &mut Transaction<'_>, project: &str) -> Option<ClearPoint> {
        let one_project = match self.target {
            ClearTarget::Project(_) | ClearTarget::Session { project: Some(_), .. } => true,
            ClearTarget::All | ClearTarget::Session { project: None, .. } => false,
        };
        if one_project {
            return None;
        }
        let here = tx.rows().project_keys(project, 2);
        let next = here.into_iter().find(|key| key != project);
        if let Some(project) = next {
            self.left -= 1;
            return Some(ClearPoint {
                project,
                phase: ClearPhase::Memories(None),
            });
        }
        if *self.target == ClearTarget::All {
            let agents = tx.rows().agent_keys(PAGE);
            let more = agents.len() == PAGE;
            for agent in agents {
                tx.delete(TenantKey::Agent(agent));
                self.left -= 1;
            }
            if more {
                return Some(ClearPoint {
                    project: project.to_owned(),
                    phase: ClearPhase::Turns,
                });
            }
        }
        None
    }
}

/// A clear takes many commands, and a person restores it from the trash as one batch. So each step joins the batch of the first.
pub(super) fn apply(tx: &mut Transaction<'_>, command: &Clear) -> Outcome {
    if tx.format < FormatVersion::FOURTH {
        return apply_step(tx, command);
    }
    let (project, session) = match &command.target {
        ClearTarget::All => ("", ""),
        ClearTarget::Project(project) => (project.as_str(), ""),
        ClearTarget::Session { project, session } => (project.as_deref().unwrap_or_default(), session.as_str()),
    };
    let key = RemovalKey::Clearing(xxhash_rust::xxh3::xxh3_64(
        [&tx.principal.0, project, session].join("\0").as_bytes(),
    ));
    if let (Some(_), Some(RemovalRow::Clearing(batch))) = (&command.from, tx.rows().removal_row(key)) {
        tx.removing.batch = Some(batch);
    }
    let outcome = apply_step(tx, command);
    match (&outcome, tx.removing.batch) {
        (Outcome::Cleared(done), Some(batch)) if done.next.is_some() => {
            removal::put(tx, key, RemovalRow::Clearing(batch))
        }
        _ => tx.delete(TenantKey::Removal(key)),
    }
    outcome
}
