//! A tenant's restore on a cluster that has not finalised format 4: it exports the tenant from a temporary server and imports
//! that. It is not atomic, and deleted memories return under new IDs.

use std::collections::HashSet;
use std::fs::File;
use std::io::Seek as _;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use waggle_client::client::{Client, ClientArgs, percent};
use waggle_client::commands::transfer::report::{check_complete, lines};
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_config::limits::UPLOAD_BYTES_MAX;
use waggle_domain::base::id::TenantId;

use super::{Args, check_target, patiently};
use crate::commands::backup::restore;
use crate::commands::backup::scratch::{self, Server};
use crate::commands::backup::selection::Selection;
use crate::progress::Progress;
use crate::roles::rebuild::NewCluster;

/// The hexadecimal digits of an ID that are its time. An undeleted memory keeps them.
const ID_TIME_CHARS: usize = 13;

pub(super) fn run(args: &Args) -> Result<()> {
    let tenant = args.selection.tenant.as_ref().context("pass --tenant")?;
    let target = args.into.as_ref().unwrap_or(tenant);
    let (admin, url) = (
        args.client.admin()?,
        args.client.public_url(args.gateway_url.as_deref())?,
    );
    let cluster = admin.get("/api/admin/cluster")?;
    let (exists, ca_file) = (check_target(args, &admin, target)?, args.client.ca_file());
    if ClientArgs::with_token(&url, "", ca_file.as_deref())?
        .probe("/api/auth/config")?
        .0
        != 200
    {
        let what = format!("{url} is not a gateway's public address; nothing was changed");
        return Err(Failure::new(failure::USAGE, what).next("pass --gateway-url").into());
    }
    if target != tenant {
        check_erasures(&args.selection, &admin, &cluster, tenant)?;
    }

    let dir = scratch::directory()?;
    let data = dir.path().join("data");
    let returns_to = cluster["cluster_id"].as_str().filter(|_| exists && target == tenant);
    restore::restore(&args.selection, &NewCluster::in_directory(data.clone()), returns_to)?;
    let server = Server::start(dir.path(), &data)?;
    if !super::members::of_tenant(&server.admin, tenant)?.is_empty() {
        return Err(super::members::needs_upgrade());
    }
    let source = TemporaryKey::create(&server.admin, tenant, |key| {
        ClientArgs::with_token(&server.url, key, None)
    })?;
    let file = export(&source.client, dir.path())?;

    if !exists {
        admin.post(
            "/api/admin/tenants",
            &json!({"tenant_id": target.as_str(), "name": target.as_str()}),
        )?;
    }
    let destination = TemporaryKey::create(&admin, target, |key| {
        ClientArgs::with_token(&url, key, ca_file.as_deref())
    })?;
    let prunes = exists && !args.keep_later;
    let mut report =
        write(&source.client, &destination.client, &file, prunes, args.accept_missing).map_err(|error| {
            let mut failure = Failure::from_error(&error);
            failure.what = format!("{target} may be partly restored: {}", failure.what);
            failure.next(format!("fix the cause, and run this again with --replace {target}"))
        })?;
    report["tenant_id"] = json!(target.as_str());
    args.output.show(&report, || {
        let next =
            format!("Next: `waggle key create --tenant-id {target}`, after applying its policy, if it had one.\n");
        format!("{}{}", lines(&report), if exists { "" } else { &next })
    })?;
    if let Some(count) = missing(&report).filter(|_| !args.accept_missing) {
        let what = format!("{count} records of the backup did not return, so nothing was deleted");
        let next = "--into restores deleted turns and merged memories too; or pass --accept-missing to skip them";
        return Err(Failure::new(failure::PARTIAL, what).next(next).into());
    }
    check_complete(&report)
}

fn missing(report: &Value) -> Option<u64> {
    report["conflict_count"].as_u64().filter(|count| *count > 0)
}

/// Another tenant has no record of this one's erasures, so the backups must have them all.
fn check_erasures(selection: &Selection, admin: &Client, cluster: &Value, tenant: &TenantId) -> Result<()> {
    let (cluster_id, known_until) = restore::survey(selection)?;
    let status = match admin.get(&format!("/api/admin/erasures?tenant_id={tenant}")) {
        Err(error) if Failure::from_error(&error).exit == failure::NOT_FOUND => return Ok(()),
        status => status?,
    };
    let erased_at = status["erased_at"]
        .as_str()
        .map(str::parse::<jiff::Timestamp>)
        .transpose()?;
    if cluster["cluster_id"] == cluster_id && erased_at.is_some_and(|at| at.as_millisecond() >= known_until.0) {
        let what =
            format!("{tenant} had an erasure after {known_until}, which this restore would undo; nothing was changed");
        let next = format!(
            "run `waggle backup create --erasures-only --to {}` first",
            selection.from
        );
        return Err(Failure::new(failure::CONFLICT, what).next(next).into());
    }
    Ok(())
}

fn export(source: &Client, dir: &std::path::Path) -> Result<File> {
    print_error("exporting it");
    let mut file = tempfile::tempfile_in(dir)?;
    let query = [("format", "json".to_owned()), ("secrets", "include".to_owned())];
    source.download("/api/graph/export", &query, &mut file)?;
    if file.metadata()?.len() > UPLOAD_BYTES_MAX as u64 {
        let what = format!(
            "the tenant exceeds the import limit of {} MiB; nothing was changed",
            UPLOAD_BYTES_MAX >> 20
        );
        let next = "restore it with `waggle backup restore --tenant`, then export and import each project";
        return Err(Failure::new(failure::exit_of_status(413), what).next(next).into());
    }
    Ok(file)
}

/// Nothing is deleted before the backup's content is in.
fn write(source: &Client, destination: &Client, file: &File, prunes: bool, accepts_missing: bool) -> Result<Value> {
    let import = || {
        print_error("importing it");
        patiently(|| {
            let mut file = file.try_clone()?;
            file.rewind()?;
            let query = [("strategy", "overwrite".to_owned()), ("undelete", "true".to_owned())];
            destination.upload("/api/graph/import", &query, file)
        })
    };
    let mut report = import()?;
    if !prunes || (missing(&report).is_some() && !accepts_missing) {
        return Ok(report);
    }
    for records in [MEMORIES, LINKS, TURNS] {
        report[format!("later_{}_deleted", records.member)] = json!(prune(source, destination, &records)?);
    }
    if missing(&report).is_some() {
        // A memory of the backup may have been merged into one that is now deleted.
        let mut again = import()?;
        (report["conflicts"], report["conflict_count"]) = (again["conflicts"].take(), again["conflict_count"].take());
    }
    Ok(report)
}

/// A kind of record, as REST lists and deletes it.
struct Records {
    list: &'static str,
    member: &'static str,
    id: &'static str,
    delete: &'static str,
}

const MEMORIES: Records = Records {
    list: "/api/graph/nodes?limit=200&include_invalidated=true",
    member: "nodes",
    id: "id",
    delete: "/api/graph/nodes",
};
const LINKS: Records = Records {
    list: "/api/graph/edges?limit=200&include_invalidated=true",
    member: "edges",
    id: "id",
    delete: "/api/graph/edges",
};
const TURNS: Records = Records {
    list: "/api/graph/transcripts?limit=200",
    member: "transcripts",
    id: "transcript_id",
    delete: "/api/transcripts",
};

/// Deletes the records that `source` lacks, and returns their number.
fn prune(source: &Client, destination: &Client, records: &Records) -> Result<usize> {
    // An undeleted memory or link has a new ID, and redaction may have changed its text.
    let identities = |record: &Value| {
        let id = record[records.id].as_str().unwrap_or_default();
        let birth = format!(
            "{:?} {} {}",
            id.get(..ID_TIME_CHARS),
            record["created_at"],
            record["project"]
        );
        let may_be_renamed = record["created_at"].is_string();
        [
            Sha256::digest(id),
            Sha256::digest(if may_be_renamed { &birth } else { id }),
        ]
    };
    let (mut kept, mut later, mut progress) = (HashSet::new(), Vec::new(), Progress::new());
    walk(source, records, &mut |record| kept.extend(identities(record)))?;
    walk(destination, records, &mut |record| {
        if !identities(record).iter().any(|identity| kept.contains(identity)) {
            later.extend(record[records.id].as_str().map(str::to_owned));
        }
    })?;
    for (done, id) in later.iter().enumerate() {
        patiently(|| destination.delete(&format!("{}/{}", records.delete, percent(id))))?;
        progress.show(|| format!("deleted {done} of {} later {}", later.len(), records.member));
    }
    Ok(later.len())
}

fn walk(client: &Client, records: &Records, visit: &mut dyn FnMut(&Value)) -> Result<()> {
    let (mut path, mut progress, mut count) = (records.list.to_owned(), Progress::new(), 0);
    loop {
        let page = patiently(|| client.get(&path))?;
        let listed = page[records.member].as_array().context("a list is malformed")?;
        listed.iter().for_each(&mut *visit);
        count += listed.len();
        progress.show(|| format!("compared {count} {}", records.member));
        let Some(cursor) = page["next_cursor"].as_str() else {
            return Ok(());
        };
        path = format!("{}&cursor={}", records.list, percent(cursor));
    }
}

/// An administrator's key of one tenant, which is revoked with this value and otherwise expires in a day.
struct TemporaryKey<'a> {
    admin: &'a Client,
    id: String,
    client: Client,
}

impl<'a> TemporaryKey<'a> {
    fn create(admin: &'a Client, tenant: &TenantId, connect: impl Fn(&str) -> Result<Client>) -> Result<Self> {
        let scopes = ["graph:read", "graph:write", "admin:write"];
        let body = json!({"tenant_id": tenant.as_str(), "name": "restore", "scopes": scopes, "expires_in_days": 1});
        let mut privileged = body.clone();
        privileged["restore"] = json!(true);
        let key = match admin.post("/api/admin/keys", &privileged) {
            // A gateway of release 0.1 has no personal projects.
            Err(error) if Failure::from_error(&error).is_about("restore") => admin.post("/api/admin/keys", &body)?,
            key => key?,
        };
        let text = |name: &str| key[name].as_str().unwrap_or_default();
        Ok(Self {
            admin,
            id: text("key_id").to_owned(),
            client: connect(text("key"))?,
        })
    }
}

impl Drop for TemporaryKey<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.admin.delete(&format!("/api/admin/keys/{}", self.id)) {
            print_error(&format!(
                "warning: the key {} was not revoked, and expires in a day: {error:#}",
                self.id
            ));
        }
    }
}
