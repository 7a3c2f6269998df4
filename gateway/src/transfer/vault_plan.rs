//! Compares a vault with as much of the graph as its files concern.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::PersonId;
use waggle_domain::governance::repositories::Repositories;
use waggle_domain::governance::repositories::is_shared_name;
use waggle_formats::graph::Graph;
use waggle_formats::vault::documents::HAS_ERASED_TEXT;
use waggle_formats::vault::{ArchiveLimits, Change, Importer, Plan, Reach, read_json, read_zip};
use waggle_proto::wire::import_pages_request::File;

use super::description::{Description, Format, SecretsPolicy};
use super::export;
use super::import::blocking;
use super::pages::{archive_fault, collect};
use super::source::Source;
use super::vault_approvals::projects_of;
use super::vault_import::Options;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::Call;
use crate::state::App;

/// With more, one export of the tenant is cheaper than one for each.
const PROJECTS_MAX: usize = 16;
const TOO_LARGE: &str = "payload_too_large";

pub(super) struct Planned {
    pub(super) plan: Plan,
    /// Those that the plan writes to.
    pub(super) projects: BTreeSet<String>,
    /// The files that the leader imports.
    pub(super) pages: Vec<File>,
}

#[derive(Clone)]
struct Files {
    tenant: TenantId,
    source: Source,
    options: Options,
    person: Option<PersonId>,
    list: Repositories,
    /// The paths of the files that must not be stored whole.
    with_erased_text: BTreeSet<String>,
}

impl Files {
    /// Blocks.
    fn read<'a>(&'a self, graph: &'a Graph) -> Result<(Importer<'a>, Vec<File>), Fault> {
        let mut importer = Importer::new(&self.tenant, graph).with_options(self.options.notes.clone());
        if self.options.has_documents {
            importer = importer.of_documents();
        }
        if let Some(person) = self.person.clone() {
            importer = importer.by_person(person, self.list.clone());
        }
        let limits = ArchiveLimits::UPLOAD;
        let read = if self.source.beginning(2)? == b"PK" {
            read_zip(self.source.open()?, &limits, &mut importer)
        } else {
            read_json(&self.source.text()?, &limits, &mut importer)
        };
        read.map_err(|error| archive_fault(&error))?;
        let pages = importer.take_pages();
        importer.leave_out(&self.with_erased_text, HAS_ERASED_TEXT);
        let file = |(path, text)| File {
            path,
            text,
            ..File::default()
        };
        Ok((importer, pages.into_iter().map(file).collect()))
    }
}

pub(super) async fn plan(
    app: &Arc<App>,
    caller: &Caller,
    call: &Call,
    source: Source,
    mut options: Options,
) -> Result<Planned, Fault> {
    options.notes.now = app.clock.wall();
    let is_refused = caller.is_unclaimed() && options.notes.project.is_none();
    let mut files = Files {
        with_erased_text: BTreeSet::new(),
        tenant: caller.tenant.clone(),
        source,
        options,
        person: caller.person(),
        list: Box::pin(app.sharing.of(app, &caller.tenant))
            .await?
            .projects
            .list()
            .to_stored(),
    };
    // Only the files tell which projects they are for.
    let first = files.clone();
    let read = blocking(move || {
        let graph = Graph::default();
        let (importer, _) = first.read(&graph)?;
        Ok((importer.reach(), importer.whole_files()))
    });
    let (reach, whole_files) = read.await?;
    for (project, own) in whole_files {
        let found = super::documents::with_erased_text(app, caller, call, project, own);
        files.with_erased_text.extend(Box::pin(found).await?);
    }
    let graph = Box::pin(graph_for(app, caller, call, &reach)).await?;
    blocking(move || {
        let (importer, pages) = files.read(&graph)?;
        let plan = importer.finish();
        let is_unlisted =
            |change: &Change| matches!(change, Change::StoreMemory(store) if is_shared_name(&store.scope.project) && !files.list.admits(&store.scope.project));
        if is_refused && plan.changes.iter().any(is_unlisted) {
            return Err(crate::sharing::not_listed());
        }
        let projects = projects_of(&plan, &graph);
        Ok(Planned { plan, projects, pages })
    })
    .await
}

/// Where the tenant is too large, files that may name other projects are compared with their own alone.
async fn graph_for(app: &App, caller: &Caller, call: &Call, reach: &Reach) -> Result<Graph, Fault> {
    // No export selects what has no project.
    let can_narrow = reach.projects.len() <= PROJECTS_MAX && !reach.projects.contains("");
    if reach.is_wider || !can_narrow {
        match graph_of(app, caller, call, "").await {
            Err(fault) if fault.code == TOO_LARGE && can_narrow => {}
            whole => return whole,
        }
    }
    let mut graph = Graph::default();
    for project in &reach.projects {
        let own = graph_of(app, caller, call, project).await?;
        graph
            .join(own)
            .map_err(|error| Fault::new(TOO_LARGE, error.to_string()))?;
    }
    Ok(graph)
}

/// Of the whole tenant if `project` is empty.
async fn graph_of(app: &App, caller: &Caller, call: &Call, project: &str) -> Result<Graph, Fault> {
    let description = Description {
        format: Format::Vault,
        project: project.to_owned(),
        agent_id: String::new(),
        session_id: String::new(),
        secrets: SecretsPolicy::Include,
        weak_links: true,
        physics: false,
        exported_at: 0,
        name: String::new(),
    };
    let mut incoming = export::read(app, caller, call, &description, None, call.deadline).await?;
    blocking(move || collect(&mut incoming, &BTreeMap::new())).await
}
