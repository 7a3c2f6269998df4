//! The sources of the projects that a caller reads, or the pages of one.

use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_documents::{Inventory, corrected_pages, sources};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::section::SectionLocation;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::vault::documents::Source;
use waggle_proto::wire::list_sources_reply::{Page, Source as Listed};
use waggle_proto::wire::{self, ListSourcesReply, ListSourcesRequest};

use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;

pub(in crate::rpc) async fn handle(
    engine: &Arc<Engine>,
    mut request: ListSourcesRequest,
) -> Result<ListSourcesReply, CallError> {
    let call = Call::new(engine, request.context.take())?;
    let source = super::source_of(request.source.take())?;
    call.linearize().await?;
    let lists_all = request.lists_pages && request.page.is_none() && request.path.is_empty() && !request.is_sample;
    let mut reply = list(&call, source.clone(), request).await?;
    // Only a caller who reads the project is told of any page.
    if lists_all && source.is_named() && !source.folder.is_empty() && !reply.pages.is_empty() {
        // Once the tenant has anything private, the caller's view lacks the trash, where a removed page keeps its corrections.
        let corrected = call
            .with_access(ReadAccess::WholeTenant)
            .read(move |engine, rows| Ok(corrected_pages(rows, &source, engine.now(rows))))
            .await?;
        reply.corrected.extend(corrected);
    }
    Ok(reply)
}

async fn list(call: &Call, source: Source, request: ListSourcesRequest) -> Result<ListSourcesReply, CallError> {
    let is_end_user = call.rights.viewer.end_user.is_some();
    call.read(move |engine, rows| {
        let mut keys = match name_key(&source.project) {
            key if key.is_empty() && !request.lists_pages => rows.project_keys("", usize::MAX),
            key => [vec![key.clone()], rows.other_names(&key)].concat(),
        };
        // The caller's view has every row of a section, but only the projects that they read.
        // Of the project for everybody, an end user reads only a part.
        keys.retain(|key| rows.project(key).is_some() && !(is_end_user && key.is_empty()));
        Ok(match (keys.first(), request.page) {
            (Some(_), Some(page)) => sections_of(rows, &source, page, engine.now(rows)),
            (Some(_), None) if !request.path.is_empty() => {
                pages_of(rows, Inventory::of_path(rows, &source, &request.path))
            }
            (Some(_), None) if request.is_sample => pages_of(rows, Inventory::sample(rows, &source)),
            (Some(_), None) if request.lists_pages => pages_of(rows, Inventory::of(rows, &source)),
            // A first import makes its project. Without this answer, each of its requests would survey what the earlier ones stored.
            (None, None) if request.lists_pages && !is_end_user => ListSourcesReply {
                has_nothing_to_take_over: source.is_named() && !source.folder.is_empty(),
                ..ListSourcesReply::default()
            },
            _ => sources_of(rows, &keys),
        })
    })
    .await
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn sources_of(rows: TenantRows<'_>, keys: &[String]) -> ListSourcesReply {
    let mut reply = ListSourcesReply::default();
    let settings = rows.project_settings();
    let mut seen = BTreeSet::new();
    for key in keys.iter().filter(|key| seen.insert(settings.list().key_of(key))) {
        let stored = rows.project(key).unwrap_or_default().name;
        let project = settings.list().resolve(&stored).to_owned();
        reply
            .sources
            .extend(sources(rows, key).into_iter().map(|source| Listed {
                project: project.clone(),
                name: source.name,
                pages: count(source.pages),
                sections: count(source.sections),
            }));
    }
    reply
}

fn pages_of(rows: TenantRows<'_>, inventory: Inventory) -> ListSourcesReply {
    let mut reply = ListSourcesReply {
        pending_vectors: count(inventory.pending_vectors(rows)),
        unnamed_pages: count(inventory.unnamed_pages),
        has_nothing_to_take_over: inventory.has_nothing_to_take_over,
        ..ListSourcesReply::default()
    };
    for (key, page) in inventory.pages {
        let [first, last] = [page.sections.first(), page.sections.last()].map(|id| rows.memory(*id?));
        reply.pages.push(Page {
            title: first
                .as_ref()
                .zip(last.as_ref())
                .and_then(|(first, last)| title_of(&first.label, &last.label))
                .unwrap_or_default(),
            author: first.map(|first| first.author.0).unwrap_or_default(),
            key,
            path: page.path,
            sections: count(page.sections.len()),
            date: page.date.map(|at| at.0),
            status: page.status,
        });
    }
    reply.pages.order_by(|a, b| a.path.cmp(&b.path));
    reply
}

/// A page's title is the heading above both its first section and its last.
fn title_of(first: &str, last: &str) -> Option<String> {
    let title = first.split(" › ").nth(1)?;
    (last.split(" › ").nth(1) == Some(title)).then(|| title.to_owned())
}

fn sections_of(rows: TenantRows<'_>, source: &Source, page: u64, now: Millis) -> ListSourcesReply {
    let stored = Inventory::sections_of(rows, source, &[page]);
    let mut sections = Vec::from_iter(stored.into_iter().filter_map(|id| rows.memory(id)));
    // Before format 8 they had no positions, and were stored in their order.
    sections.order_by_cached_key(|memory| {
        (
            SectionLocation::of(memory).map(|place| place.position),
            memory.recorded_at,
        )
    });
    ListSourcesReply {
        sections: sections.iter().map(|memory| wire::memory(memory, &[], now)).collect(),
        ..ListSourcesReply::default()
    }
}
