//! The database as a file without a name, in the form of Waggle's own JSON backup: row by row, so that memory is bounded
//! by the largest row.

use std::fs::File;
use std::io::{self, BufWriter, Seek as _, Write};
use std::path::Path;

use rusqlite::Row;
use serde_json::{Map, Value, json};
use waggle_config::limits::UPLOAD_BYTES_MAX;

use super::database::{Database, ROW_BYTES_MAX};
use super::error::SourceError;
use super::lines::{Field, Form, LineError, line};
use super::positions::{Named, Positions};
use super::schema::{self, EDGES, Kind, NODES, REPOS, TRANSCRIPTS, Table, WINDOWS};

/// The version of the form that is written.
const BACKUP_VERSION: u32 = 7;

const REPO_FIELDS: [Field; 2] = [("id", Form::Text), ("name", Form::Text)];
const WINDOW_FIELDS: [Field; 6] = [
    ("id", Form::Text),
    ("repo_id", Form::Text),
    ("session_id", Form::Text),
    ("title", Form::Text),
    ("created_at", Form::Time),
    ("updated_at", Form::Text),
];
const TURN_FIELDS: [Field; 11] = [
    ("id", Form::Text),
    ("agent_id", Form::Text),
    ("project", Form::Text),
    ("session_id", Form::Text),
    ("observed_at", Form::Time),
    ("turn_index", Form::Number),
    ("role", Form::Text),
    ("transcript_text", Form::Text),
    ("turn_pair_id", Form::Text),
    ("metadata", Form::Object),
    ("message_identity", Form::Text),
];
const NODE_FIELDS: [Field; 16] = [
    ("id", Form::Text),
    ("agent_id", Form::Text),
    ("project", Form::Text),
    ("session_id", Form::Text),
    ("label", Form::Text),
    ("content", Form::Text),
    ("node_type", Form::Text),
    ("tags", Form::Texts),
    ("aliases", Form::Texts),
    ("metadata", Form::Object),
    ("source_prompt", Form::Text),
    ("evidence_records", Form::Objects),
    ("valid_from", Form::Text),
    ("valid_to", Form::Text),
    ("created_at", Form::Time),
    ("updated_at", Form::Text),
];
const EDGE_FIELDS: [Field; 8] = [
    ("id", Form::Text),
    ("source_id", Form::Text),
    ("target_id", Form::Text),
    ("relationship", Form::Text),
    ("weight", Form::Number),
    ("metadata", Form::Object),
    ("confidence", Form::Text),
    ("created_at", Form::Time),
];

/// A database in the form of a backup.
#[derive(Debug)]
pub(super) struct Spooled {
    /// From its beginning.
    pub(super) file: File,
    pub(super) tenant: String,
    pub(super) schema_version: Option<i64>,
    pub(super) columns_ignored: Vec<String>,
    pub(super) counts: Counts,
}

/// What the report tells of the rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    /// Values that were left out.
    pub(super) unreadable: u64,
    /// Turns of a hand-off that the same hand-off will find again, and those that it will not.
    pub(super) messages_known: u64,
    pub(super) messages_unknown: u64,
}

pub(super) fn spool(path: &Path, tenant: Option<&str>) -> Result<Spooled, SourceError> {
    let database = Database::open(path)?;
    let spooled = spool_database(&database, tenant);
    // What was read of a file that changed meanwhile means nothing, be it an error.
    database.check_unchanged()?;
    spooled
}

fn spool_database(database: &Database, tenant: Option<&str>) -> Result<Spooled, SourceError> {
    let connection = &database.connection;
    let schema_version = schema::version(connection)?;
    let find = |kind: Kind| Table::find(connection, kind);
    let nodes = find(NODES)?.ok_or_else(|| SourceError::OtherSchema("it has no table nodes".to_owned()))?;
    let (repos, windows) = (find(REPOS)?, find(WINDOWS)?);
    let (turns, edges) = (find(TRANSCRIPTS)?, find(EDGES)?);
    let tables = [
        ("repos", &repos, REPO_FIELDS.as_slice()),
        ("context_windows", &windows, WINDOW_FIELDS.as_slice()),
        ("transcripts", &turns, TURN_FIELDS.as_slice()),
        ("nodes", &Some(nodes), NODE_FIELDS.as_slice()),
        ("edges", &edges, EDGE_FIELDS.as_slice()),
    ];
    let found = || tables.iter().filter_map(|(_, table, _)| table.as_ref());
    for table in found() {
        database.check_pages(table.kind.name)?;
    }
    let with_memory: Vec<&Table> = found()
        .filter(|table| [NODES.name, TRANSCRIPTS.name].contains(&table.kind.name))
        .collect();
    let tenant = schema::choose_tenant(connection, &with_memory, tenant)?;
    let columns_ignored = found().flat_map(Table::ignored).collect();

    let mut out = Out {
        file: BufWriter::new(tempfile::tempfile().map_err(SourceError::io("create a temporary file"))?),
        bytes: 0,
    };
    let mut counts = Counts::default();
    out.put(&format!(
        "{{\"schema_version\":{BACKUP_VERSION},\"tenant_id\":{}",
        json!(tenant)
    ))?;
    for (member, table, fields) in &tables {
        out.put(&format!(",\n\"{member}\":["))?;
        if let Some(table) = table {
            let mut reading = Reading {
                database,
                table,
                fields,
                tenant: &tenant,
                counts: &mut counts,
            };
            reading.write(&mut out)?;
        }
        out.put("]")?;
    }
    out.put("}\n")?;
    Ok(Spooled {
        file: out.finish()?,
        tenant,
        schema_version,
        columns_ignored,
        counts,
    })
}

/// One table on its way.
struct Reading<'a> {
    database: &'a Database,
    table: &'a Table,
    fields: &'a [Field],
    tenant: &'a str,
    counts: &'a mut Counts,
}

impl Reading<'_> {
    fn write(&mut self, out: &mut Out) -> Result<(), SourceError> {
        let name = self.table.kind.name;
        let fault = SourceError::of(name, ROW_BYTES_MAX);
        let mut statement = self.database.connection.prepare(&self.statement()).map_err(&fault)?;
        let mut rows = statement.query([self.tenant]).map_err(&fault)?;
        let mut positions = Positions::default();
        let mut index = 0;
        while let Some(row) = rows.next().map_err(&fault)? {
            let record = self.record(row, &mut positions).map_err(|error| match error {
                LineError::Wrong(why) => SourceError::Row {
                    table: name,
                    index,
                    why,
                },
                LineError::Sqlite(error) => fault(error),
            })?;
            let separator = if index == 0 { "\n" } else { ",\n" };
            out.put(separator)?;
            out.put(&Value::Object(record).to_string())?;
            index += 1;
        }
        Ok(())
    }

    /// Reads the table itself and no index of it: an index may be damaged, and then rows would be missing. Turns come in
    /// the order in which they were said, because that is where an import puts them.
    fn statement(&self) -> String {
        let table = self.table;
        let mut columns: Vec<&str> = self.fields.iter().map(|(name, _)| table.column(name)).collect();
        let (project, session, agent) = (
            table.column("project"),
            table.column("session_id"),
            table.column("agent_id"),
        );
        let turn = table.column("turn_index");
        let answer = format!(
            "MAX(CASE WHEN role = 'assistant' THEN {turn} END) OVER (PARTITION BY {project}, {session}, {agent})"
        );
        let mut order = String::new();
        if table.kind.name == TRANSCRIPTS.name {
            columns.push(&answer);
            order = format!(" ORDER BY {project}, {session}, {turn}, observed_at, id");
        }
        let (name, tenant) = (table.kind.name, table.tenant());
        format!(
            "SELECT {} FROM {name} NOT INDEXED WHERE {tenant} = ?1{order}",
            columns.join(", ")
        )
    }

    fn record(&mut self, row: &Row<'_>, positions: &mut Positions) -> Result<Map<String, Value>, LineError> {
        let mut record = line(row, self.fields, &mut self.counts.unreadable)?;
        if self.table.kind.name == TRANSCRIPTS.name {
            self.name_message(row, &mut record, positions)?;
        }
        Ok(record)
    }

    /// Says which message of a hand-off a turn is, so that the same hand-off finds it stored.
    fn name_message(
        &mut self,
        row: &Row<'_>,
        record: &mut Map<String, Value>,
        positions: &mut Positions,
    ) -> Result<(), LineError> {
        let text = |name: &str| record.get(name).and_then(Value::as_str).unwrap_or_default();
        let identity = text("message_identity");
        if identity.is_empty() {
            return Ok(());
        }
        let turn = record.get("turn_index").and_then(Value::as_i64).unwrap_or_default();
        let turn_index = u32::try_from(turn).unwrap_or_default();
        let role = text("role").to_owned();
        let named = positions.name(identity, &role, text("transcript_text"), turn_index);
        if named == Named::Unknown {
            self.counts.messages_unknown += 1;
        } else {
            self.counts.messages_known += 1;
        }
        if let Named::At(position) = named {
            record.insert("message_position".to_owned(), position.into());
        }
        // Only what nobody answered waits to be read together with its answer.
        let answer: Option<i64> = row.get(self.fields.len())?;
        let waits = role == "user" && answer.is_none_or(|answer| answer < turn);
        record.insert("message_extracted".to_owned(), (!waits).into());
        Ok(())
    }
}

/// The file, which must not become longer than an upload may be.
struct Out {
    file: BufWriter<File>,
    bytes: u64,
}

impl Out {
    fn put(&mut self, text: &str) -> Result<(), SourceError> {
        let bytes_max = u64::try_from(UPLOAD_BYTES_MAX).unwrap_or(u64::MAX);
        self.bytes = self.bytes.saturating_add(u64::try_from(text.len()).unwrap_or(u64::MAX));
        if self.bytes > bytes_max {
            return Err(SourceError::TooLarge(bytes_max));
        }
        self.file.write_all(text.as_bytes()).map_err(writing)
    }

    fn finish(self) -> Result<File, SourceError> {
        let mut file = self.file.into_inner().map_err(|error| writing(error.into_error()))?;
        file.rewind().map_err(writing)?;
        Ok(file)
    }
}

fn writing(error: io::Error) -> SourceError {
    SourceError::io("write a temporary file")(error)
}
