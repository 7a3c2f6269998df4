//! Which tables and columns a database of Waggle has. Older ones lack some of both; what is not known here is named in the
//! report and left alone.

use std::collections::BTreeSet;

use rusqlite::{Connection, OptionalExtension as _};

use super::database::ROW_BYTES_MAX;
use super::error::{SourceError, listed};

/// The newest version that is read.
const SCHEMA_VERSION_MAX: i64 = 7;
/// Whose rows those without a tenant are.
pub(super) const DEFAULT_TENANT: &str = "local-default";
const TENANTS_LISTED_MAX: usize = 100;
const IGNORED_LISTED_MAX: usize = 50;

/// A table that is read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Kind {
    pub(super) name: &'static str,
    /// Without one of these it is another program's table.
    needed: &'static [&'static str],
    /// What may be missing.
    more: &'static [&'static str],
    /// Known, and made anew or meaningless here.
    unused: &'static [&'static str],
}

pub(super) const REPOS: Kind = Kind {
    name: "repos",
    needed: &["id", "name"],
    more: &["tenant_id"],
    unused: &["description", "created_at", "updated_at"],
};
pub(super) const WINDOWS: Kind = Kind {
    name: "context_windows",
    needed: &["id", "session_id"],
    more: &["tenant_id", "repo_id", "title", "created_at", "updated_at"],
    unused: &["status", "node_count", "embedding", "embedding_stale", "closed_at"],
};
pub(super) const TRANSCRIPTS: Kind = Kind {
    name: "transcript_records",
    needed: &["id", "role", "transcript_text", "observed_at"],
    more: &[
        "tenant_id",
        "agent_id",
        "project",
        "session_id",
        "turn_index",
        "turn_pair_id",
        "metadata",
        "message_identity",
    ],
    unused: &["embedding", "embedding_model_id", "embedding_dim", "content_hash"],
};
pub(super) const NODES: Kind = Kind {
    name: "nodes",
    needed: &["id", "label", "content", "node_type", "created_at"],
    more: &[
        "tenant_id",
        "agent_id",
        "project",
        "session_id",
        "tags",
        "aliases",
        "metadata",
        "source_prompt",
        "evidence_records",
        "valid_from",
        "valid_to",
        "updated_at",
    ],
    unused: &[
        "context_window_id",
        "embedding",
        "embedding_model_id",
        "embedding_dim",
        "source_turn_pair_id",
        "access_count",
        "community_id",
        "community_label",
    ],
};
pub(super) const EDGES: Kind = Kind {
    name: "edges",
    needed: &["id", "source_id", "target_id", "relationship", "created_at"],
    more: &["tenant_id", "weight", "metadata", "confidence"],
    unused: &[],
};

/// A table of this database.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) kind: Kind,
    columns: BTreeSet<String>,
}

impl Table {
    /// Looks for it. None where there is none of that name.
    pub(super) fn find(connection: &Connection, kind: Kind) -> Result<Option<Self>, SourceError> {
        let name = kind.name;
        let fault = SourceError::of(name, ROW_BYTES_MAX);
        let found: Option<String> = connection
            .query_row(&format!("PRAGMA table_list('{name}')"), (), |row| row.get("type"))
            .optional()
            .map_err(&fault)?;
        match found.as_deref() {
            None => return Ok(None),
            Some("table") => {}
            Some(_) => return Err(SourceError::OtherSchema(format!("its {name} is not a regular table"))),
        }
        // Columns that the database would compute are not among these.
        let mut asked = connection
            .prepare(&format!("PRAGMA table_info('{name}')"))
            .map_err(&fault)?;
        let columns: BTreeSet<String> = asked
            .query_map((), |row| row.get::<_, String>("name"))
            .and_then(Iterator::collect::<rusqlite::Result<_>>)
            .map_err(&fault)?;
        let columns: BTreeSet<String> = columns.iter().map(|name| name.to_ascii_lowercase()).collect();
        match kind.needed.iter().find(|needed| !columns.contains(**needed)) {
            Some(missing) => Err(SourceError::OtherSchema(format!("its {name} has no column {missing}"))),
            None => Ok(Some(Self { kind, columns })),
        }
    }

    /// The column as part of a statement; NULL where this database has none.
    pub(super) fn column(&self, name: &'static str) -> &'static str {
        if self.columns.contains(name) { name } else { "NULL" }
    }

    /// Whose a row is, as part of a statement.
    pub(super) fn tenant(&self) -> String {
        let column = self.column("tenant_id");
        format!("COALESCE(NULLIF(CAST({column} AS TEXT), ''), '{DEFAULT_TENANT}')")
    }

    /// Columns that are not known here.
    pub(super) fn ignored(&self) -> impl Iterator<Item = String> + '_ {
        let kind = &self.kind;
        let known = |name: &str| {
            [kind.needed, kind.more, kind.unused]
                .iter()
                .any(|list| list.contains(&name))
        };
        let ignored = self.columns.iter().filter(move |name| !known(name));
        ignored
            .take(IGNORED_LISTED_MAX)
            .map(|name| format!("{}.{}", kind.name, super::error::words(name, 64)))
    }
}

/// The version that the database states, if it does.
pub(super) fn version(connection: &Connection) -> Result<Option<i64>, SourceError> {
    const STATED: Kind = Kind {
        name: "schema_migrations",
        needed: &["version"],
        more: &[],
        unused: &["applied_at"],
    };
    if Table::find(connection, STATED)?.is_none() {
        return Ok(None);
    }
    let version: Option<i64> = connection
        .query_row(
            "SELECT MAX(CAST(version AS INTEGER)) FROM schema_migrations",
            (),
            |row| row.get(0),
        )
        .map_err(SourceError::of(STATED.name, ROW_BYTES_MAX))?;
    match version {
        Some(newer) if newer > SCHEMA_VERSION_MAX => Err(SourceError::NewerSchema(newer)),
        other => Ok(other),
    }
}

/// Whose rows are read: those of the only tenant that has any, else of the one that was named.
pub(super) fn choose_tenant(
    connection: &Connection,
    tables: &[&Table],
    wanted: Option<&str>,
) -> Result<String, SourceError> {
    let parts: Vec<String> = tables
        .iter()
        .map(|table| {
            format!(
                "SELECT {} AS tenant FROM {} NOT INDEXED",
                table.tenant(),
                table.kind.name
            )
        })
        .collect();
    let limit = TENANTS_LISTED_MAX + 1;
    let sql = format!(
        "SELECT DISTINCT tenant FROM ({}) WHERE ?1 IS NULL OR tenant = ?1 ORDER BY tenant LIMIT {limit}",
        parts.join(" UNION ALL ")
    );
    let fault = SourceError::of("tenant_id", ROW_BYTES_MAX);
    let mut statement = connection.prepare(&sql).map_err(&fault)?;
    let mut found = |wanted: Option<&str>| -> rusqlite::Result<Vec<String>> {
        statement.query_map([wanted], |row| row.get(0))?.collect()
    };
    let tenants = found(wanted).map_err(&fault)?;
    match (tenants.as_slice(), wanted) {
        ([tenant], _) => Ok(tenant.clone()),
        ([], None) => Ok(DEFAULT_TENANT.to_owned()),
        ([], Some(_)) => Err(SourceError::NoSuchTenant(listed(&found(None).map_err(&fault)?))),
        (several, _) => Err(SourceError::SeveralTenants(listed(several))),
    }
}
