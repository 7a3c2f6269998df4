//! `waggle key`: API keys. A key is shown once, by the command that makes it.

use crate::client::ClientArgs;
use crate::commands::person::{self, Restriction};
use crate::output::{Detail, JsonArgs, OutputArgs, decode, print_error, row, table};
use anyhow::Result;
use serde_json::{Value, json};
use waggle_config::runtime::clock::{Clock as _, System};

use crate::failure::Failure;
use crate::responses::{CreatedKey, Key, KeyPage, RevokedKey, RotatedKey};

#[derive(clap::Subcommand)]
pub enum Verb {
    /// Create a key. JSON on stdout; `raw_api_key` is shown only now.
    Create(Create),
    /// List keys, without their secrets.
    List(List),
    /// Replace a key; the old one works until the overlap ends. JSON on stdout; `raw_api_key` is shown only now.
    Rotate(Rotate),
    /// Revoke a key; takes effect on every gateway within 4 s.
    Revoke(Revoke),
}

#[derive(clap::Args)]
pub struct Create {
    /// The key's tenant. Default: that of the credential.
    #[arg(long)]
    tenant_id: Option<String>,
    /// The name of its new owner, or with --person what the key is for.
    #[arg(long)]
    name: String,
    /// Give it to an existing person or service, by ID or name.
    #[arg(long)]
    person: Option<String>,
    /// The new owner is a program or a team, and has no personal memory.
    #[arg(long, conflicts_with = "person")]
    service: bool,
    /// Days until it expires; 0 never expires.
    #[arg(long, value_name = "DAYS", default_value_t = 90)]
    expires_in_days: u32,
    /// Requester, as a label; the audit log records the real credential.
    #[arg(long, value_name = "LABEL")]
    created_by: Option<String>,
    /// What it may do: graph:read, graph:write, admin:read, admin:write.
    #[arg(long, value_delimiter = ',', default_value = "graph:read,graph:write")]
    scopes: Vec<String>,
    #[command(flatten)]
    restriction: Restriction,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: JsonArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct List {
    /// Only keys of this tenant.
    #[arg(long)]
    tenant_id: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub struct Revoke {
    /// The id of the key: the third part of its text.
    #[arg(long)]
    api_key_id: String,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: JsonArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct Rotate {
    /// The id of the key to replace: the third part of its text.
    #[arg(long)]
    api_key_id: String,
    /// Hours that the old key still works, at most 720; 0 expires it now.
    #[arg(long, value_name = "HOURS", default_value_t = 24, value_parser = clap::value_parser!(u32).range(0..=720))]
    overlap_hours: u32,
    /// Days until the new key expires; 0 never expires.
    #[arg(long, value_name = "DAYS", default_value_t = 90)]
    expires_in_days: u32,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: JsonArgs,
    #[command(flatten)]
    detail: Detail,
}

pub fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Create(args) => create(&args),
        Verb::List(args) => list(&args),
        Verb::Rotate(args) => rotate(&args),
        Verb::Revoke(args) => {
            check_id("api-key-id", &args.api_key_id)?;
            let answer = args
                .client
                .admin()?
                .delete(&format!("/api/admin/keys/{}", args.api_key_id))?;
            let key = decode::<RevokedKey>(&answer)?;
            let shown = json!({
                "api_key_id": key.info.key_id,
                "revoked": key.revoked,
                "revoked_at": key.info.revoked_at,
            });
            let summary = format!("The key {} is revoked.\n", key.info.key_id);
            args.output.show_or_tell(args.detail, &shown, &summary)
        }
    }
}

impl Create {
    /// The original Waggle's calls name no project, and a person's would then be personal.
    #[must_use]
    pub fn for_a_service(mut self) -> Self {
        self.service = self.person.is_none();
        self
    }
}

fn create(args: &Create) -> Result<()> {
    let mut body = json!({"name": args.name, "scopes": args.scopes, "expires_in_days": args.expires_in_days});
    if let Some(tenant) = &args.tenant_id {
        body["tenant_id"] = json!(tenant);
    }
    if let Some(label) = &args.created_by {
        body["created_by"] = json!(label);
    }
    let rules = args.restriction.rules();
    if !rules.is_empty() {
        body["permissions"] = json!(rules);
    }
    let admin = args.client.admin()?;
    let tenant = crate::client::percent(args.tenant_id.as_deref().unwrap_or_default());
    if args.service
        && let Ok(id) = person::find(&admin, &tenant, &args.name)
        && id != args.name
    {
        print_error(&format!(
            "warning: this makes a second owner of that name; for another key of the first, pass --person {id}"
        ));
    }
    if let Some(person) = &args.person {
        body["person"] = json!(person::find(&admin, &tenant, person)?);
    }
    if args.service {
        body["service"] = json!(true);
    }
    let created = match admin.post("/api/admin/keys", &body) {
        // The public listener creates only applications' keys.
        Err(error) if Failure::from_error(&error).code.as_deref() == Some("method_not_allowed") => {
            if !args.service && args.person.is_none() {
                let failure = Failure::new(
                    crate::failure::PERMISSION,
                    "a person's key is created on the admin listener",
                );
                return Err(failure
                    .next("pass --service for an application, or use `waggle person invite`")
                    .into());
            }
            admin.post("/api/admin/service-keys", &body)
        }
        other => other,
    };
    let created: CreatedKey = decode(&created?)?;

    args.output
        .show_or_tell(args.detail, &shape_new(&created, &now()), &summary_of_new(&created))
}

fn summary_of_new(created: &CreatedKey) -> String {
    let key = &created.info;
    let end = match &key.expires_at {
        Some(at) => format!("expires at {at}"),
        None => "does not expire".to_owned(),
    };
    format!(
        "Created the key {} for {}, with {}. It {end}.\nCopy it now, because it is not shown again:\n\n{}\n",
        key.key_id,
        key.name,
        [key.scopes.as_slice(), &key.permissions].concat().join(", "),
        created.raw_api_key
    )
}

fn rotate(args: &Rotate) -> Result<()> {
    check_id("api-key-id", &args.api_key_id)?;
    let path = format!("/api/admin/keys/{}/rotate", args.api_key_id);
    let body = json!({"overlap_seconds": args.overlap_hours * 3600, "expires_in_days": args.expires_in_days});
    let rotated = args.client.admin()?.post(&path, &body).map_err(|error| match Failure::from_error(&error) {
        failure if failure.exit == crate::failure::NOT_FOUND => failure
            .next("see `waggle key list`; from a laptop, run `waggle key create --person SERVICE`, and revoke the old key")
            .into(),
        _ => error,
    });
    let rotated: RotatedKey = decode(&rotated?)?;
    let mut shown = shape_new(&rotated.successor, &now());
    shown["replaces"] = shape(&rotated.replaces, &now());
    let old = &rotated.replaces;
    let end = old
        .revoked_at
        .as_deref()
        .or(old.expires_at.as_deref())
        .unwrap_or("it is revoked");
    let summary = format!(
        "The key {} works until {end}.\n{}",
        old.key_id,
        summary_of_new(&rotated.successor)
    );
    args.output.show_or_tell(args.detail, &shown, &summary)
}

fn list(args: &List) -> Result<()> {
    let path = match &args.tenant_id {
        None => "/api/admin/keys".to_owned(),
        Some(tenant) => {
            check_id("tenant-id", tenant)?;
            format!("/api/admin/keys?tenant_id={tenant}")
        }
    };
    let admin = args.client.admin()?;
    let mut page: KeyPage = decode(&admin.get_all(&path, "keys")?)?;
    let now = now();
    let keys: Vec<Value> = page.keys.iter().map(|key| shape(key, &now)).collect();
    let data = json!({"api_keys": keys, "truncated": page.truncated});
    args.output.show(&data, || {
        let writers = person::Writers::of(&admin, args.tenant_id.as_deref().unwrap_or_default());
        for key in &mut page.keys {
            key.created_by = writers.name(&key.created_by);
        }
        keys_table(&page.keys, &now)
    })
}

/// The last column appears only if a key has namespace permissions.
fn keys_table(keys: &[Key], now: &str) -> String {
    let mut header = vec![
        "KEY",
        "TENANT",
        "NAME",
        "STATUS",
        "SCOPES",
        "EXPIRES",
        "BY",
        "PERSON",
        "LAST USED",
    ];
    if keys.iter().any(|key| !key.permissions.is_empty()) {
        header.push("PERMISSIONS");
    }
    let mut rows = Vec::new();
    for key in keys {
        let permissions = (!key.permissions.is_empty()).then_some(&key.permissions);
        let mut cells = row![
            key.key_id,
            key.tenant_id,
            key.name,
            status(key, now),
            key.scopes,
            key.expires_at,
            key.created_by,
            key.person.as_ref().map(|person| &person.name),
            key.last_used_at,
            permissions,
        ];
        cells.truncate(header.len());
        rows.push(cells);
    }
    table(&header, &rows)
}

fn status(key: &Key, now: &str) -> &'static str {
    // A revocation counts whatever its time, which is that of another machine.
    if key.revoked_at.is_some() {
        "revoked"
    } else if key.expires_at.as_deref().is_some_and(|at| at <= now) {
        "expired"
    } else {
        "active"
    }
}

/// A key as the command line prints it.
fn shape(key: &Key, now: &str) -> Value {
    let mut shaped = json!({
        "api_key_id": key.key_id,
        "tenant_id": key.tenant_id,
        "name": key.name,
        "status": status(key, now),
        "expires_at": key.expires_at,
        "created_by": key.created_by,
        "scopes": key.scopes,
        "created_at": key.created_at,
        "revoked_at": key.revoked_at,
        "unlimited": key.unlimited,
        "person": key.person,
        "last_used_at": key.last_used_at,
    });
    if !key.permissions.is_empty() {
        shaped["permissions"] = json!(key.permissions);
    }
    shaped
}

fn shape_new(created: &CreatedKey, now: &str) -> Value {
    let mut shaped = shape(&created.info, now);
    shaped["prefix"] = json!(created.prefix);
    shaped["raw_api_key"] = json!(created.raw_api_key);
    shaped
}

/// RFC 3339 in UTC with milliseconds, as answers write times: such texts sort by time.
fn now() -> String {
    System::new().wall().to_string()
}

/// What goes into a path is checked here: a slash would ask for another one.
fn check_id(flag: &str, id: &str) -> Result<()> {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if !id.is_empty() && id.len() <= 64 && id.bytes().all(plain) {
        return Ok(());
    }
    Err(Failure::new(
        crate::failure::USAGE,
        format!("--{flag}: '{}' is no id", id.escape_debug()),
    )
    .next("`waggle key list` shows ids")
    .into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_of_a_key_follows_from_its_times() {
        for (revoked_at, expires_at, expected) in [
            (None, None, "active"),
            (None, Some("2026-12-30T12:00:00.000Z"), "active"),
            (None, Some("2026-11-30T11:59:59.999Z"), "expired"),
            (Some("2026-11-30T11:00:00.000Z"), None, "revoked"),
            // By a clock that is ahead of ours.
            (Some("2026-11-30T13:00:00.000Z"), None, "revoked"),
        ] {
            let key = Key {
                revoked_at: revoked_at.map(str::to_owned),
                expires_at: expires_at.map(str::to_owned),
                ..Key::default()
            };
            assert_eq!(status(&key, "2026-11-30T12:00:00.000Z"), expected, "{key:?}");
        }
    }

    #[test]
    fn the_table_shows_permissions_only_if_there_are_any() {
        let restricted = Key {
            permissions: vec!["read=team/*".to_owned()],
            ..Key::default()
        };
        assert!(!keys_table(&[Key::default()], "").contains("PERMISSIONS"));
        assert!(keys_table(&[Key::default(), restricted], "").contains("read=team/*"));
    }
}
