//! Takes an edited vault in: the files are compared with the graph as it is, then the plan is done step by step. Every
//! step is harmless to repeat, so an import that broke off is simply repeated.

use std::collections::BTreeMap;
use std::sync::Arc;

use waggle_domain::base::id::{MemoryId, Principal};
use waggle_domain::base::kind::Kind;
use waggle_domain::graph::attributes::{MemoryAttributes, extension, tags};
use waggle_domain::graph::link::Resolution;
use waggle_formats::foreign::private_ranges;
use waggle_formats::vault::{
    Change, MemoryRef, NoteOptions, Plan, StoreLink, StoreMemory, UpdateMemory, is_zip_of_notes,
};
use waggle_proto::wire::import_head::Strategy;
use waggle_proto::wire::{self, ImportHead, StoreLinkRequest, StoreMemoryRequest, TagList, UpdateMemoryRequest};

use super::documents;
use super::import::send_records;
use super::source::Source;
use super::vault_approvals::refuse_if_held;
use super::vault_plan::{self, Planned};
use super::vault_records::{record_of, settled_link};
use super::vault_report::{VaultConflict, VaultImported, broken_off};
use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::Call;
use crate::state::App;

/// Whether a file is a ZIP of notes. Blocks. A broken ZIP is none, and whoever reads it as something else says so.
pub(crate) fn looks_like_one(source: &Source) -> Result<bool, Fault> {
    Ok(source.beginning(2)? == b"PK" && is_zip_of_notes(source.open()?).unwrap_or(false))
}

/// A search shows only a small part of a longer note.
const LONG_NOTE_BYTES: usize = 4 << 10;

#[derive(Clone, Default)]
pub(crate) struct Options {
    pub(crate) notes: NoteOptions,
    /// The leader imports the files that are pages, and each of their sections becomes a memory.
    pub(crate) has_documents: bool,
}

/// Compares a vault with the graph and does what its files ask for.
pub(crate) async fn run(
    app: &Arc<App>,
    caller: &Caller,
    call: &Call,
    source: Source,
    options: Options,
    dry_run: bool,
) -> Result<VaultImported, Fault> {
    let mut head = wire::ImportPagesRequest {
        source: Some(wire::DocumentSource {
            project: options.notes.project.clone().unwrap_or_default(),
            name: String::new(),
            folder: options.notes.folder.clone(),
        }),
        modified_at: options.notes.modified_at.map(|at| at.0),
        dry_run,
        // A vault does not say whether it is a single file.
        is_whole_folder: true,
        ..Default::default()
    };
    let Planned { plan, projects, pages } = Box::pin(vault_plan::plan(app, caller, call, source, options)).await?;
    Box::pin(refuse_if_held(app, caller, call, projects)).await?;
    let mut done = VaultImported {
        nodes_unchanged: plan.unchanged,
        warnings: warnings(&plan),
        ..VaultImported::default()
    };
    head.ends_folder = pages.len() > 1;
    let imported = Box::pin(documents::import(app, caller, call, head, &pages)).await?;
    for (page, result) in pages.iter().zip(imported.results) {
        documents::add_to_report(&mut done, &page.path, result);
    }
    if dry_run {
        plan.changes.iter().for_each(|change| count(&mut done, change));
        return Ok(as_readable_by(caller, done));
    }
    let mut steps = Steps {
        app,
        caller,
        call,
        step: 0,
        made: BTreeMap::new(),
        done,
    };
    for (made, change) in plan.changes.iter().enumerate() {
        if let Err(fault) = steps.take(change).await {
            return Err(broken_off(call, &fault, made, plan.changes.len()));
        }
    }
    Ok(as_readable_by(caller, steps.done))
}

/// A conflict quotes what is stored, which a key that only writes must not see.
fn as_readable_by(caller: &Caller, mut done: VaultImported) -> VaultImported {
    if !caller
        .scopes
        .contains(waggle_domain::cluster::meta::KeyScopes::GRAPH_READ)
    {
        for conflict in &mut done.conflicts {
            conflict.base = None;
            conflict.current = None;
        }
    }
    done
}

fn warnings(plan: &Plan) -> Vec<String> {
    let mut with_private_text = 0;
    for change in &plan.changes {
        let text = match change {
            Change::StoreMemory(store) => Some(&store.content),
            Change::UpdateMemory(update) => update.content.as_ref(),
            _ => continue,
        };
        with_private_text += u64::from(text.is_some_and(|text| !private_ranges(text).is_empty()));
    }
    let mut warnings = crate::model::import_warnings(0, with_private_text);
    let is_long = |change: &&Change| matches!(change, Change::StoreMemory(note) if note.stable_id.is_some() && note.content.len() > LONG_NOTE_BYTES);
    let long = plan.changes.iter().filter(is_long).count();
    if long > 0 {
        warnings.push(format!("long_files: {long} of the notes have more than 4 KiB; `waggle import --documents --project NAME` replaces them \
             with their sections, which searches find better"));
    }
    warnings
}

fn count(done: &mut VaultImported, change: &Change) {
    match change {
        Change::StoreMemory(_) => done.nodes_created += 1,
        Change::StubNote(_) => done.stub_nodes_created += 1,
        Change::UpdateMemory(_) => done.nodes_updated += 1,
        Change::DeleteLink { .. } => done.edges_deleted += 1,
        Change::StoreLink(_) => done.edges_created += 1,
        Change::Conflict(conflict) => done.conflict(conflict),
    }
}

/// The fields `tags` and `attributes` of a write, for a list in its stored form.
fn apart(stored: &[String]) -> (Vec<String>, Option<TagList>) {
    let owned = |list: Vec<&str>| list.into_iter().map(str::to_owned).collect::<Vec<_>>();
    let (own, attributes) = tags::partition(stored);
    crate::model::tags_with(owned(own), &MemoryAttributes::from_tags(&owned(attributes)))
}

/// A plan that is being done.
struct Steps<'a> {
    app: &'a App,
    caller: &'a Caller,
    call: &'a Call,
    /// Names the change that is being done. By what it is and not by its place: a repetition of the call makes a new plan,
    /// without what is done already.
    step: u64,
    /// Memories that earlier steps made, by their keys in the plan.
    made: BTreeMap<usize, MemoryId>,
    done: VaultImported,
}

impl Steps<'_> {
    async fn take(&mut self, change: &Change) -> Result<(), Fault> {
        self.step = xxhash_rust::xxh3::xxh3_64(format!("{} {change:?}", self.call.request_id).as_bytes());
        match change {
            Change::StoreMemory(store) => {
                let stored = match store.id {
                    Some(id) => Some((id, self.store_as(id, store).await?)),
                    None => self.store(store).await?,
                };
                let Some((id, created)) = stored else {
                    self.done.conflicts.push(VaultConflict {
                        path: store.path.clone(),
                        field: "content".to_owned(),
                        reason: "erased",
                        hint: "was deleted and stays deleted; store_node can store it again".to_owned(),
                        ..VaultConflict::default()
                    });
                    return Ok(());
                };
                self.made.insert(store.key, id);
                if created {
                    self.done.nodes_created += 1;
                } else {
                    self.done.nodes_unchanged += 1;
                }
            }
            Change::StubNote(stub) => {
                let request = StoreMemoryRequest {
                    scope: Some(wire::Scope {
                        project: stub.project.clone(),
                        ..wire::Scope::default()
                    }),
                    label: stub.label.clone(),
                    content: stub.label.clone(),
                    kind: u32::from(Kind::Note.number()),
                    ..StoreMemoryRequest::default()
                };
                if let Some((id, created)) = self.store_memory(request).await? {
                    self.made.insert(stub.key, id);
                    self.done.stub_nodes_created += usize::from(created);
                }
            }
            Change::UpdateMemory(update) => self.update(update).await?,
            Change::DeleteLink { id, .. } => {
                let deleted = self.delete_link(id.bytes().to_vec()).await?;
                self.done.edges_deleted += usize::from(deleted);
            }
            Change::StoreLink(link) => self.store_link(link).await?,
            Change::Conflict(conflict) => self.done.conflict(conflict),
        }
        Ok(())
    }

    /// Each step has a request id of its own, the same on a repetition of the call.
    fn next_call(&self) -> Call {
        let whole: String = self.call.request_id.chars().take(25).collect();
        Call {
            request_id: format!("{whole}/{:016x}", self.step),
            fingerprint: self.step,
            is_import: true,
            ..self.call.clone()
        }
    }

    async fn store(&mut self, store: &StoreMemory) -> Result<Option<(MemoryId, bool)>, Fault> {
        let (tags, attributes) = apart(&store.tags);
        let request = StoreMemoryRequest {
            attributes,
            scope: Some(wire::scope(&store.scope)),
            label: store.label.clone(),
            content: store.content.clone(),
            kind: u32::from(store.kind.number()),
            tags,
            source_prompt: store.source_prompt.clone(),
            valid_from: store.valid_from.map(|at| at.0),
            valid_to: store.valid_to.map(|at| at.0),
            metadata: store.stable_id.map(|_| store.metadata.clone()).unwrap_or_default(),
            stable_id: store.stable_id.map(|id| id.bytes().to_vec()).unwrap_or_default(),
            ..StoreMemoryRequest::default()
        };
        self.store_memory(request).await
    }

    /// `None` for a note that was deleted here.
    async fn store_memory(&mut self, request: StoreMemoryRequest) -> Result<Option<(MemoryId, bool)>, Fault> {
        let call = self.next_call();
        let reply = self.app.cluster.call(self.caller, &call, request).await?;
        let Some(stored) = reply.stored else { return Ok(None) };
        let id = stored.memory.map(|memory| memory.id).unwrap_or_default();
        let id = wire::memory_id("id", &id).map_err(|_| Fault::internal())?;
        Ok(Some((id, stored.created)))
    }

    /// A memory that keeps the id that its file states. Who imports answers for it.
    async fn store_as(&mut self, id: MemoryId, store: &StoreMemory) -> Result<bool, Fault> {
        let call = self.next_call();
        let now = self.app.clock.wall();
        let record = record_of(id, store, &Principal(self.caller.principal.clone()), now);
        let reply = send_records(self.app, self.caller, &call, merging(), vec![record]).await?;
        Ok(reply.memories.unwrap_or_default().created > 0)
    }

    async fn update(&mut self, update: &UpdateMemory) -> Result<(), Fault> {
        let call = self.next_call();
        // The tags of an exported note are those that it showed. Only a file of rules gives attributes.
        let (tags, attributes) = match update.tags.as_deref() {
            Some(stored) if extension::is_in(stored) => {
                let (tags, attributes) = apart(stored);
                (Some(tags), attributes)
            }
            _ => (update.tags.clone(), None),
        };
        let request = UpdateMemoryRequest {
            attributes,
            id: update.id.bytes().to_vec(),
            expected_version: Some(update.expected_version),
            label: update.label.clone(),
            content: update.content.clone(),
            tags: tags.map(|tags| TagList { tags }),
            valid_from: update.valid_from.map(|at| at.0),
            valid_to: update.valid_to.map(|at| at.0),
            metadata: update.metadata.clone(),
            ..UpdateMemoryRequest::default()
        };
        // In an update, it would take the memory from its end users.
        let call = Call {
            is_for_team: false,
            ..call
        };
        let updated = self.app.cluster.call(self.caller, &call, request).await;
        match updated {
            Ok(reply) if reply.successor.is_some() => {
                self.done.conflicts.push(VaultConflict {
                    node_id: Some(update.id.to_string()),
                    path: update.path.clone(),
                    reason: "both_changed",
                    hint: "this memory has been replaced; export again and edit its successor".to_owned(),
                    ..VaultConflict::default()
                });
            }
            Ok(_) => self.done.nodes_updated += 1,
            // Somebody was faster than the plan: both sides changed.
            Err(fault) if fault.code == "version_conflict" || fault.code == "not_found" => {
                self.done.conflicts.push(VaultConflict {
                    node_id: Some(update.id.to_string()),
                    path: update.path.clone(),
                    reason: "both_changed",
                    hint: "changed while the vault was imported; export again and repeat the edit".to_owned(),
                    ..VaultConflict::default()
                });
            }
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    async fn delete_link(&mut self, id: Vec<u8>) -> Result<bool, Fault> {
        let call = self.next_call();
        let reply = self
            .app
            .cluster
            .call(
                self.caller,
                &call,
                wire::DeleteLinkRequest {
                    id,
                    ..Default::default()
                },
            )
            .await?;
        Ok(reply.deleted)
    }

    async fn store_link(&mut self, link: &StoreLink) -> Result<(), Fault> {
        let end = |end: MemoryRef| match end {
            MemoryRef::Known(id) => Some(id),
            MemoryRef::New(key) => self.made.get(&key).copied(),
        };
        let (Some(source), Some(target)) = (end(link.source), end(link.target)) else {
            return Ok(());
        };
        if source == target {
            // Two files whose memories turned out to be one.
            return Ok(());
        }
        if let Some(settled) = &link.settled {
            return self.store_settled(source, target, link, settled).await;
        }
        let call = self.next_call();
        let request = StoreLinkRequest {
            source: source.bytes().to_vec(),
            target: target.bytes().to_vec(),
            relationship: u32::from(link.relationship.number()),
            weight_thousandths: link.weight_thousandths.unwrap_or(1_000),
            ..StoreLinkRequest::default()
        };
        let reply = self.app.cluster.call(self.caller, &call, request).await?;
        if reply.created {
            self.done.edges_created += 1;
        } else {
            self.done.edges_updated += 1;
        }
        Ok(())
    }

    /// A conflict that was settled where the vault was written stays settled.
    async fn store_settled(
        &mut self,
        source: MemoryId,
        target: MemoryId,
        link: &StoreLink,
        settled: &Resolution,
    ) -> Result<(), Fault> {
        let call = self.next_call();
        let author = Principal(self.caller.principal.clone());
        let record = settled_link(source, target, link, settled, &author, self.app.clock.wall());
        let reply = send_records(self.app, self.caller, &call, merging(), vec![record]).await?;
        self.done.edges_created += usize::from(reply.links.unwrap_or_default().created > 0);
        Ok(())
    }
}

fn merging() -> ImportHead {
    ImportHead {
        strategy: Strategy::Merge.into(),
        keep_authors: false,
        ..ImportHead::default()
    }
}
