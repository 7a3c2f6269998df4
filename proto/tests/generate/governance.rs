//! The commands and row variants since format 2 that [`Draw::command`] and [`Draw::row`] do not cover.
//!
//! They are listed by name, so that adding one does not change what a seed gives elsewhere.

use waggle_domain::base::id::{EvidenceId, MemoryId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::cluster::meta::{ApiKey, KeyId};
use waggle_domain::federation::Action;
use waggle_domain::governance::approval::Decide;
use waggle_domain::governance::approval::Review;
use waggle_domain::governance::audit::{Activity, Audit, AuditRow, Chain, Head, Signature, Step};
use waggle_domain::governance::erasure::{self, Erasure, Target};
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::governance::policy::{Pattern, Policy};
use waggle_domain::graph::transcript::storage::{Body, ChangeTurns, Totals, TranscriptRow, TurnChange, TurnLink};
use waggle_domain::state::command::{
    ClusterCommand, Command, Entry, RememberLinked, RequeueVectors, ShardCommand, TenantCommand,
};
use waggle_domain::state::curation::{Curate, CurateNotes, CuratedLink, NoteChange, UndoCuration};
use waggle_domain::state::federation_rows::FederationRow;
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::recovery::RemovalRow;
use waggle_domain::state::tables::{RequestRow, Row};

use super::Draw;
use super::commands::{COMMANDS, FORMAT_2, REMEMBER};

pub type Generator<T> = fn(&mut Draw) -> T;

/// Each has the golden file `entry_NAME.txt`.
pub const NAMED_COMMANDS: &[(&str, Generator<Command>)] = &[
    ("federate_note_rules", |draw| {
        draw.federate(|draw| Action::NoteRules(draw.maybe(Draw::rules)))
    }),
    ("federate_note_pull", |draw| draw.federate(Draw::note_pull)),
    ("erasure_mark_reviewed", |draw| {
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: draw.tenant(),
            step: erasure::Step::MarkReviewed(draw.list(Draw::memory_id)),
        })))
    }),
    ("erasure_keep_texts", |draw| {
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: draw.tenant(),
            step: erasure::Step::KeepTexts(draw.list(Draw::erased_text)),
        })))
    }),
    ("erasure_parts_on_record", |draw| {
        let mut parts = draw.erased_parts();
        parts.text = Some(draw.erased_text().id);
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: draw.tenant(),
            step: erasure::Step::Remove(vec![Target::Parts(parts)]),
        })))
    }),
    ("forget_chat_came", |draw| {
        let mut forget = waggle_domain::state::forget::Forget::new(draw.tenant());
        forget.watch = Some((
            draw.u64(),
            waggle_domain::state::forget::WatchChange::ChatCame(draw.memory_id()),
        ));
        Command::Tenant(TenantCommand::Forget(Box::new(forget)))
    }),
    ("federate_evict", |draw| {
        draw.federate(|draw| Action::Evict(draw.list(Draw::record_key)))
    }),
    ("federate_withhold", |draw| {
        draw.federate(|draw| Action::Withhold(draw.list(Draw::record_key)))
    }),
    ("federate_note_search", |draw| {
        draw.federate(|draw| Action::NoteSearch(draw.time()))
    }),
    ("federate_hide", |draw| {
        draw.federate(|draw| Action::Hide(draw.list(Draw::hidden_passages)))
    }),
    ("erasure_remove_contribution", Draw::erase_contribution),
    ("recovery_mask", Draw::mask_trash),
    ("forget", Draw::forget),
    ("change_sections", Draw::change_sections),
    ("erasure_remove_marks", Draw::erase_marks),
    ("erasure_remove_parts", Draw::erase_parts),
    ("change_sections_release", Draw::release_sections),
    ("change_sections_compared", Draw::compare_folder),
    ("forget_moved", Draw::forget_moved),
    ("federate_note_moves", |draw| {
        draw.federate(|draw| Action::NoteMoves(draw.list(Draw::note_move)))
    }),
    ("federate_mark_parts", |draw| {
        draw.federate(|draw| Action::MarkParts(draw.list(Draw::erased_parts)))
    }),
    ("federate_note_imports", |draw| {
        draw.federate(|draw| Action::NoteImports(draw.list(Draw::folder_import)))
    }),
    ("federate_erase", |draw| {
        draw.federate(|draw| Action::Erase {
            keys: vec![draw.record_key()],
            relayed: vec![draw.record_key()],
        })
    }),
    ("federate_settle", |draw| {
        draw.federate(|draw| Action::Settle(vec![draw.record_key()]))
    }),
    ("federate_hide_spans", |draw| {
        draw.federate(|draw| Action::HideSpans(vec![MemoryId::from_bytes(draw.bytes())], vec![draw.hidden_spans()]))
    }),
    ("set_sites_removed", |draw| {
        let mut sites = draw.sites();
        sites.removed.clone_from(&sites.peers);
        Command::Cluster(ClusterCommand::SetSites(sites))
    }),
    ("create_key_permissions", |draw| {
        Command::Cluster(ClusterCommand::CreateKey(draw.restricted_key()))
    }),
    ("rotate_key", |draw| {
        Command::Cluster(ClusterCommand::RotateKey {
            new: draw.restricted_key(),
            old: KeyId(draw.text()),
            old_expires_at: draw.time(),
        })
    }),
    ("decide", |draw| {
        Command::Tenant(TenantCommand::Decide(Decide {
            tenant: draw.tenant(),
            id: draw.u64(),
            approve: draw.flag(),
            note: draw.text(),
        }))
    }),
    ("audit_append", |draw| {
        let step = Step::Append(draw.list(Draw::activity));
        draw.audit(Chain::Data, step)
    }),
    ("audit_sign", |draw| {
        let step = Step::Sign(draw.u64(), draw.bytes(), draw.signature());
        draw.audit(Chain::Control, step)
    }),
    ("audit_set_retention", |draw| {
        let step = Step::SetRetention(draw.u32());
        draw.audit(Chain::Data, step)
    }),
    ("audit_prune", |draw| {
        let step = Step::Prune(draw.time());
        draw.audit(Chain::Control, step)
    }),
    ("requeue_vectors", |draw| {
        Command::Tenant(TenantCommand::RequeueVectors(RequeueVectors {
            tenant: draw.tenant(),
            items: draw.list(Draw::item),
        }))
    }),
    ("change_turns_compress", |draw| {
        let mut turns = draw.list(|draw| (draw.turn_id(), Some(draw.body())));
        turns.extend(draw.maybe(|draw| (draw.turn_id(), None)));
        draw.change_turns(TurnChange::Compress(turns))
    }),
    ("change_turns_archive", |draw| {
        let turns = draw.list(Draw::turn_id);
        draw.change_turns(TurnChange::Archive(turns))
    }),
    ("change_turns_prune", |draw| {
        let turns = draw.list(Draw::turn_id);
        draw.change_turns(TurnChange::Prune(turns))
    }),
    ("change_turns_delete", |draw| {
        let turns = draw.list(Draw::turn_id);
        draw.change_turns(TurnChange::Delete(turns))
    }),
    ("change_turns_link", |draw| {
        let links = draw.list(Draw::turn_link);
        draw.change_turns(TurnChange::Link(links))
    }),
    ("set_cluster_policy", |draw| {
        Command::Shard(ShardCommand::SetClusterPolicy(draw.policy_with_texts()))
    }),
    ("change_turns_archive_expired", |draw| {
        let turns = draw.list(Draw::turn_id);
        draw.change_turns(TurnChange::ArchiveExpired(turns))
    }),
    ("remember_linked", |draw| {
        let Command::Tenant(TenantCommand::Remember(remember)) = draw.command(REMEMBER) else {
            unreachable!("the first command is Remember")
        };
        Command::Tenant(TenantCommand::RememberLinked(Box::new(RememberLinked {
            remember: *remember,
            supersedes: draw.list(|draw| (draw.memory_id(), draw.link_id())),
            turn_links: draw.list(Draw::turn_link),
        })))
    }),
    ("delete_tenant", |draw| {
        Command::Cluster(ClusterCommand::DeleteTenant(draw.tenant()))
    }),
    ("erasure_remove_merges", |draw| {
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: draw.tenant(),
            step: erasure::Step::Remove(vec![
                Target::Merges(draw.memory_id(), draw.list(Draw::u32)),
                Target::EarlierDeletions,
            ]),
        })))
    }),
    ("curate", |draw| {
        let Command::Tenant(TenantCommand::Remember(remember)) = draw.command(REMEMBER) else {
            unreachable!("the first command is Remember")
        };
        Command::Tenant(TenantCommand::Curate(Box::new(Curate {
            remember: *remember,
            turns: draw.list(Draw::turn_id),
            progress: Some((draw.u32(), draw.u32())),
            links: draw.list(|draw| CuratedLink {
                id: draw.link_id(),
                source: draw.memory_id(),
                target: draw.memory_id(),
                relationship: Relationship::Updates,
            }),
            retired: draw.list(Draw::memory_id),
        })))
    }),
    ("undo_curation", |draw| {
        Command::Tenant(TenantCommand::UndoCuration(Box::new(UndoCuration {
            tenant: draw.tenant(),
            project: draw.text(),
            memories: draw.list(Draw::memory_id),
            sessions: draw.list(Draw::text),
        })))
    }),
    ("set_sites_rotated", |draw| {
        let mut sites = draw.sites();
        sites.first_key = draw.bytes::<2>().to_vec();
        Command::Cluster(ClusterCommand::SetSites(sites))
    }),
    ("federate_merge_erased", |draw| {
        let mut command = draw.command(COMMANDS - 1);
        if let Command::Tenant(TenantCommand::Federate(federate)) = &mut command
            && let Action::Merge(batch) = &mut federate.action
        {
            batch.records[0].erased = true;
        }
        command
    }),
    ("curate_notes", |draw| {
        let Command::Tenant(TenantCommand::Remember(remember)) = draw.command(REMEMBER) else {
            unreachable!("the first command is Remember")
        };
        let confirmations = remember
            .memories
            .iter()
            .map(|new| NoteChange::Confirm(new.evidence.clone()));
        let changes = confirmations.chain([NoteChange::Demote, NoteChange::Retire]);
        Command::Tenant(TenantCommand::CurateNotes(Box::new(CurateNotes {
            changes: changes.map(|change| (draw.memory_id(), change)).collect(),
            reworded: draw.list(Draw::link_id),
            curate: Curate {
                remember: *remember,
                turns: draw.list(Draw::turn_id),
                progress: None,
                links: Vec::new(),
                retired: Vec::new(),
            },
        })))
    }),
    ("people_add", |draw| draw.change_people(0)),
    ("people_edit", |draw| draw.change_people(1)),
    ("people_remove", |draw| draw.change_people(2)),
    ("people_claim", |draw| draw.change_people(3)),
    ("people_create_key", |draw| draw.change_people(4)),
    ("people_create_further_key", |draw| draw.change_people(5)),
    ("people_note_use", |draw| draw.change_people(6)),
    ("reviewed", |draw| {
        let review = if draw.flag() { Review::Required } else { Review::Waived };
        let Command::Tenant(inner) = draw.command(REMEMBER) else {
            panic!("a write is a tenant's command")
        };
        Command::Tenant(TenantCommand::Reviewed(review, Box::new(inner)))
    }),
    ("erasure_remove_project_name", |draw| {
        let name = erasure::ProjectName {
            project_key: draw.text(),
            tombstones: draw.list(Draw::memory_id),
            changes: draw.list(Draw::u64),
        };
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: draw.tenant(),
            step: erasure::Step::Remove(vec![Target::ProjectName(name)]),
        })))
    }),
    ("change_sign_in", Draw::change_sign_in),
    ("erasure_remove_edits", Draw::erase_edits),
    ("recovery_untrash", |draw| draw.recovery(0)),
    ("recovery_purge", |draw| draw.recovery(1)),
    ("recovery_begin", |draw| draw.recovery(2)),
    ("recovery_stage", |draw| draw.recovery(3)),
    ("recovery_switch", |draw| draw.recovery(4)),
    ("recovery_continue", |draw| draw.recovery(5)),
    ("recovery_discard", |draw| draw.recovery(6)),
];

/// Each has the golden file `row_NAME.txt`.
pub const NAMED_ROWS: &[(&str, Generator<Row>)] = &[
    ("removal_moved", |draw| {
        Row::Removal(Box::new(RemovalRow::Moved(draw.note_move())))
    }),
    ("removal_erased_parts", |draw| {
        Row::Removal(Box::new(RemovalRow::ErasedParts(draw.erased_parts())))
    }),
    ("removal_erased_text", |draw| {
        Row::Removal(Box::new(RemovalRow::ErasedText(draw.erased_text())))
    }),
    ("removal_time", |draw| {
        Row::Removal(Box::new(RemovalRow::Time(draw.time())))
    }),
    ("removal_section_record", Draw::section_record),
    ("federation_view", |draw| Row::Federation(Box::new(draw.peer_view()))),
    ("federation_reach", |draw| Row::Federation(Box::new(draw.reach()))),
    ("federation_owed_erasure", |draw| {
        Row::Federation(Box::new(FederationRow::OwedErasure([draw.text()].into())))
    }),
    ("federation_former_writer", |draw| {
        Row::Federation(Box::new(FederationRow::FormerWriter(draw.text())))
    }),
    ("federation_former_name", |draw| {
        Row::Federation(Box::new(FederationRow::FormerName(draw.text())))
    }),
    ("retention_unmarked", |draw| {
        let mut retention = draw.retention();
        retention.unmarked_until = Some(draw.time());
        Row::Retention(Box::new(retention))
    }),
    ("api_key_permissions", |draw| Row::ApiKey(draw.restricted_key())),
    ("policy_texts", |draw| Row::Policy(draw.policy_with_texts())),
    ("audit_head", |draw| Row::Audit(AuditRow::Head(draw.audit_head()))),
    ("request_pending_approval", |draw| {
        let id = draw.u64();
        Row::Request(RequestRow {
            outcome: Outcome::Rejected(Rejection::PendingApproval { id }),
            ..draw.request_row()
        })
    }),
    ("transcript_body", |draw| {
        Row::Transcript(Box::new(TranscriptRow::Body(draw.body())))
    }),
    ("transcript_totals", |draw| {
        Row::Transcript(Box::new(TranscriptRow::Totals(draw.totals())))
    }),
    ("transcript_queued", |draw| {
        Row::Transcript(Box::new(TranscriptRow::Queued(draw.u64())))
    }),
    ("federation_state", |draw| {
        draw.federation_row_where(|row| matches!(row, FederationRow::State(_)))
    }),
    ("federation_record", |draw| {
        draw.federation_row_where(|row| matches!(row, FederationRow::Record(..)))
    }),
    ("federation_feed", |draw| {
        draw.federation_row_where(|row| matches!(row, FederationRow::Feed(..)))
    }),
    ("federation_peer", |draw| {
        draw.federation_row_where(|row| matches!(row, FederationRow::Peer(_)))
    }),
    ("federation_quarantine", |draw| {
        draw.federation_row_where(|row| matches!(row, FederationRow::Quarantine(_)))
    }),
    ("removal_state", |draw| draw.removal_row(0)),
    ("removal_record", |draw| draw.removal_row(1)),
    ("removal_entry", |draw| draw.removal_row(2)),
    ("removal_index", |draw| draw.removal_row(3)),
    ("removal_clearing", |draw| draw.removal_row(4)),
    ("removal_difference", |draw| draw.removal_row(5)),
    ("removal_hidden", Draw::hidden_row),
    ("removal_watches", Draw::watches_row),
    ("removal_trashed", |draw| draw.removal_row(6)),
];

impl Draw {
    /// An entry with one of [`NAMED_COMMANDS`].
    pub fn entry_from(&mut self, command: Generator<Command>) -> Entry {
        Entry {
            command: command(self),
            ..self.entry_with(FORMAT_2)
        }
    }

    fn restricted_key(&mut self) -> ApiKey {
        let rules = ["read=*", "write=team/*", "transcripts=default"];
        let first = if self.full { 0 } else { self.below(rules.len()) };
        ApiKey {
            permissions: Some(Permissions::parse(&rules[first..]).expect("valid rules")),
            ..self.api_key()
        }
    }

    fn policy_with_texts(&mut self) -> Policy {
        let mut policy = self.policy();
        let values = [(Pattern::document(), self.list(Self::text))];
        policy.texts.insert(self.text(), values.into());
        policy
    }

    fn audit(&mut self, chain: Chain, step: Step) -> Command {
        Command::Shard(ShardCommand::Audit(Box::new(Audit {
            tenant: self.tenant(),
            chain,
            step,
        })))
    }

    fn activity(&mut self) -> Activity {
        Activity {
            event_type: self.text(),
            action: self.text(),
            status: self.text(),
            error_code: self.text(),
            actor: self.text(),
            resource_type: self.text(),
            resource_ids: self.list(Self::text),
            request_id: self.text(),
            counts: self.list(|draw| (draw.text(), draw.u64())).into_iter().collect(),
        }
    }

    fn signature(&mut self) -> Signature {
        Signature {
            signed_at: self.time(),
            bytes: self.bytes::<64>().to_vec(),
        }
    }

    fn audit_head(&mut self) -> Head {
        Head {
            seq: self.u64(),
            hash: self.bytes(),
            pruned: self.u64(),
            signed: self.u64(),
            retention_days: self.u32(),
        }
    }

    fn change_turns(&mut self, change: TurnChange) -> Command {
        Command::Tenant(TenantCommand::ChangeTurns(Box::new(ChangeTurns {
            tenant: self.tenant(),
            change,
        })))
    }

    fn body(&mut self) -> Body {
        let text = format!("{}. ", self.text()).repeat(8);
        Body {
            frame: waggle_compress::compress(text.as_bytes()).expect("a frame"),
            text,
        }
    }

    fn turn_link(&mut self) -> TurnLink {
        TurnLink {
            evidence: EvidenceId::from_bytes(self.bytes()),
            memory: self.memory_id(),
            turn: self.turn_id(),
            start: self.u32(),
            end: self.u32(),
        }
    }

    fn totals(&mut self) -> Totals {
        Totals {
            rows: self.u64(),
            archived: self.u64(),
            linked: self.u64(),
            original_bytes: self.u64(),
            compressed_bytes: self.u64(),
        }
    }

    fn federation_row_where(&mut self, wanted: fn(&FederationRow) -> bool) -> Row {
        loop {
            let row = self.federation_row();
            if wanted(&row) {
                return Row::Federation(Box::new(row));
            }
        }
    }
}
