//! `waggle backup restore-tenant` and `undo-restore`. The command reads the backup; the cluster compares, stages and switches.

mod erasures;
mod members;
mod report;

use std::cell::OnceCell;
use std::io::{Seek as _, Write as _};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use backon::{BlockingRetryable as _, ConstantBuilder};
use serde_json::{Value, json};
use waggle_client::client::{Client, ClientArgs};
use waggle_client::failure::{self, Failure};
use waggle_client::output::OutputArgs;
use waggle_domain::base::id::TenantId;
use waggle_domain::governance::projects::Projects;
use waggle_domain::graph::record::Record;
use waggle_domain::query::tenant_restore::{pages, section_pages};
use waggle_domain::state::recovery::{Difference, RestorePage};
use waggle_domain::state::tables::typed::TenantRows;

use self::erasures::{ErasureArgs, Erasures};
use self::report::Report;
use super::selection::Selection;
use super::{restore, scratch};
use crate::progress::Progress;
use crate::roles::rebuild::NewCluster;

/// Attempts of a call during an election or under the rate limit, a second apart.
const ATTEMPTS_MAX: usize = 120;

#[derive(clap::Args)]
#[command(mut_arg("tenant", |tenant| tenant.required(true).help("The tenant in the backup")))]
pub(crate) struct Args {
    #[command(flatten)]
    selection: Selection,
    /// Restore it under this tenant ID, beside the present one [default: its own].
    #[arg(long, value_name = "ID")]
    into: Option<TenantId>,
    /// Roll an existing tenant back, deleting what the backup lacks. Takes that tenant's ID, as a confirmation.
    #[arg(long, value_name = "ID")]
    replace: Option<TenantId>,
    /// With --replace, keep the memories and messages that the backup lacks.
    #[arg(long, requires = "replace")]
    keep_later: bool,
    /// Go on although items that were not erased cannot return whole.
    #[arg(long)]
    accept_missing: bool,
    #[command(flatten)]
    erasures: ErasureArgs,
    /// Show what would change, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct UndoArgs {
    /// The tenant whose last restore is taken back.
    #[arg(long, value_name = "ID")]
    tenant: TenantId,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(mut args: Args) -> Result<()> {
    let admin = args.client.admin()?;
    let cluster = patiently(|| admin.get("/api/admin/cluster"))?;
    args.selection.cluster_id = cluster["cluster_id"].as_str().map(str::to_owned);
    let (args, tenant) = (&args, args.selection.tenant.as_ref().context("pass --tenant")?);
    let (source, target) = (
        Remote { admin: &admin, tenant },
        Remote {
            admin: &admin,
            tenant: args.into.as_ref().unwrap_or(tenant),
        },
    );
    let exists = check_target(args, &admin, target.tenant)?;
    let tenants = if exists && target.tenant != tenant {
        &[&source, &target][..]
    } else {
        &[&source]
    };
    // A tenant that does not exist yet has had none.
    let count_erasures = || {
        tenants
            .iter()
            .map(|remote| Ok(remote.erasures()?.unwrap_or(0)))
            .sum::<Result<u64>>()
    };
    let (has_source, erasures) = (source.erasures()?.is_some(), count_erasures()?);
    let known = Erasures::fetch(&args.erasures, tenants)?;

    let dir = scratch::directory()?;
    let returns_to = cluster["cluster_id"].as_str().filter(|_| has_source);
    let repeated = OnceCell::new();
    let (backup, origin) = restore::load(
        &args.selection,
        returns_to,
        &|backup, later| known.repeat(tenant, backup, later).map(|done| drop(repeated.set(done))),
        |shape, fill| {
            let mut store = NewCluster::in_directory(dir.path().join("data")).unfinished(shape)?;
            fill(&mut store).map(|()| store)
        },
    )?;

    let mut random = [0; 8];
    crate::roles::prepare::random(&mut random)?;
    let number = (u64::from_be_bytes(random) >> 1 | 1).to_string();
    let is_copy = has_source && target.tenant != tenant;
    let mut query = vec![("keep_later", args.keep_later.to_string())];
    query.extend(is_copy.then(|| ("source", tenant.to_string())));
    query.extend((!args.dry_run).then(|| ("restore", number.clone())));
    let repeated = repeated.into_inner().unwrap_or_default();
    query.extend(
        ["searched_at", "peer_searched_at"]
            .into_iter()
            .zip(repeated.searched_at.map(|at| at.0.to_string())),
    );
    let mut report = Report::new(exists, args.dry_run);
    let staged = backup.read_tenant(tenant, |rows| {
        let projects = Projects::of_tenant(&rows.policy());
        let of_backup = projects.entries().as_ref().clone();
        let is_rollback = exists && !is_copy && origin["source_cluster_id"] == cluster["cluster_id"];
        if is_rollback {
            members::warn_of_opened(&target, &of_backup)?;
        }
        if !args.dry_run {
            target.begin(&number, exists)?;
            if !is_rollback {
                members::restrict(&target, of_backup, is_copy.then_some(&source))?;
                members::list(&target, rows)?;
                members::name_and_finish(&target, &projects, is_copy.then_some(&source))?;
            }
        }
        repeated.missing(rows).for_each(|record| report.leave_out(&record));
        target.send_all(rows, &query, dir.path(), &mut report)
    })?;
    let again = format!("run this again with --replace {}", target.tenant);
    staged.map_err(|error| {
        let mut failure = Failure::from_error(&error);
        failure.what = format!("nothing was restored: {}", failure.what);
        failure.next(format!("fix the cause, and {again}"))
    })?;
    if count_erasures()? != erasures {
        return Err(Failure::new(
            failure::CONFLICT,
            format!("nothing was restored: {tenant} had an erasure meanwhile"),
        )
        .next(again)
        .into());
    }

    let is_partial = report.incomplete() > 0 && !args.accept_missing;
    let keeps_later = args.keep_later || is_partial;
    if !args.dry_run {
        target.switch(&number, keeps_later)?;
    }
    let fields = report.fields(target.tenant, keeps_later);
    args.output.show(&fields, || report.text(target.tenant, &fields))?;
    if is_partial {
        let what = format!(
            "{} records of the backup did not return whole, for the reasons in the report, so nothing was deleted",
            report.incomplete()
        );
        return Err(Failure::new(failure::PARTIAL, what)
            .next(format!(
                "{again}: pass --accept-missing to skip them; after an erasure by text, you can instead {}",
                erasures::REMEDY
            ))
            .into());
    }
    Ok(())
}

pub(super) fn undo(args: &UndoArgs) -> Result<()> {
    let (admin, tenant) = (args.client.admin()?, &args.tenant);
    let remote = Remote { admin: &admin, tenant };
    let status = remote.step(&json!({"action": "status"}))?;
    let number = status["undo"].as_str().ok_or_else(|| {
        Failure::new(
            failure::NOT_FOUND,
            format!("{tenant} has no restore to undo; that is possible for 14 days"),
        )
        .next("`waggle trash list` shows what a restore has removed")
    })?;
    remote.switch(number, false)?;
    args.output
        .show(&json!({"tenant_id": tenant.as_str(), "undone": true}), || {
            format!("Took back the last restore or undo of {tenant}. Running this again reverses that.\n")
        })
}

/// Whether the tenant exists, which it may only if `--replace` names it.
fn check_target(args: &Args, admin: &Client, target: &TenantId) -> Result<bool> {
    let exists = match admin.get(&format!("/api/admin/tenants/{target}")) {
        Err(error) if Failure::from_error(&error).exit == failure::NOT_FOUND => false,
        found => found.map(|_| true)?,
    };
    let failure = match &args.replace {
        Some(named) if named != target => Failure::new(
            failure::USAGE,
            format!("--replace names {named}, but the target is {target}"),
        ),
        None if exists => Failure::new(
            failure::CONFLICT,
            format!("the tenant {target} exists; nothing was changed"),
        )
        .next(format!(
            "pass --into with a new ID, or --replace {target} to roll it back"
        )),
        _ => return Ok(exists),
    };
    Err(failure.into())
}

/// A tenant of the running cluster.
struct Remote<'a> {
    admin: &'a Client,
    tenant: &'a TenantId,
}

impl Remote<'_> {
    fn step(&self, body: &Value) -> Result<Value> {
        patiently(|| {
            self.admin
                .post(&format!("/api/admin/tenants/{}/restore", self.tenant), body)
        })
    }

    /// `None` if there is no such tenant.
    fn erasures(&self) -> Result<Option<u64>> {
        match self.step(&json!({"action": "status"})) {
            Err(error) if Failure::from_error(&error).exit == failure::NOT_FOUND => Ok(None),
            status => Ok(status?["erasures"].as_u64()),
        }
    }

    fn begin(&self, number: &str, exists: bool) -> Result<()> {
        if !exists {
            self.admin.post(
                "/api/admin/tenants",
                &json!({"tenant_id": self.tenant.as_str(), "name": self.tenant.as_str()}),
            )?;
        }
        self.step(&json!({"action": "begin", "restore": number})).map(drop)
    }

    /// Reads the next page while the cluster compares the last one.
    fn send_all(&self, rows: TenantRows<'_>, query: &[(&str, String)], dir: &Path, report: &mut Report) -> Result<()> {
        std::thread::scope(|scope| {
            let (sender, receiver) = std::sync::mpsc::sync_channel::<RestorePage>(0);
            let sending = scope.spawn(move || {
                let (mut progress, mut count) = (Progress::new(), 0);
                receiver.into_iter().try_for_each(|page| {
                    count += page.contents.len();
                    progress.show(|| format!("compared {count} records"));
                    self.send(&page, query, dir, report)
                })
            });
            let read = pages(rows, &mut |mut page| {
                let hidden = |difference: &Difference| match difference {
                    Difference::Put(Record::Turn(turn, _), _) => {
                        waggle_language::deleted::hidden_passages(rows, turn.id).map(Difference::Hide)
                    }
                    _ => None,
                };
                let spans = |difference: &Difference| match difference {
                    Difference::Put(Record::Turn(turn, _), _) => rows.hidden_spans(turn.id).map(Difference::HideSpans),
                    _ => None,
                };
                let mut more = Vec::from_iter(page.contents.iter().filter_map(hidden));
                more.extend(page.contents.iter().filter_map(spans));
                page.contents.extend(more);
                sender.send(page).ok().context("the upload has ended")
            });
            let read = read
                .and_then(|()| section_pages(rows, &mut |page| sender.send(page).ok().context("the upload has ended")));
            drop(sender);
            sending
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
                .and(read)
        })
    }

    fn send(&self, page: &RestorePage, query: &[(&str, String)], dir: &Path, report: &mut Report) -> Result<()> {
        let mut file = tempfile::tempfile_in(dir)?;
        file.write_all(&waggle_proto::log::encode_restore_page(page))?;
        let mut resume = Vec::new();
        loop {
            let compared = patiently(|| {
                let mut file = file.try_clone()?;
                file.rewind()?;
                self.admin.upload(
                    &format!("/api/admin/tenants/{}/restore/pages", self.tenant),
                    &[query, &resume].concat(),
                    file,
                )
            })?;
            report.add(&compared);
            let Some(next) = compared["resume"].as_str() else {
                return Ok(());
            };
            resume = vec![("resume", next.to_owned())];
        }
    }

    fn switch(&self, number: &str, keeps_later: bool) -> Result<()> {
        let (body, mut progress) = (
            json!({"action": "switch", "restore": number, "keep_later": keeps_later}),
            Progress::new(),
        );
        while self
            .step(&body)
            .context("switch to the restored state; if that has begun, the cluster completes it")?["switching"]
            == true
        {
            progress.show(|| format!("switching; calls to {} wait", self.tenant));
        }
        Ok(())
    }
}

/// Every call of a restore can be repeated.
fn patiently(call: impl Fn() -> Result<Value>) -> Result<Value> {
    let may_pass = |error: &anyhow::Error| {
        let failure = Failure::from_error(error);
        failure
            .code
            .is_some_and(|code| code == "rate_limited" || failure.exit == failure::UNAVAILABLE)
    };
    let pauses = ConstantBuilder::new()
        .with_delay(Duration::from_secs(1))
        .with_max_times(ATTEMPTS_MAX - 1);
    call.retry(pauses).when(may_pass).call()
}
