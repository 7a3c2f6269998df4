//! `waggle audience`: the notes that every end user of a tenant's applications can read.

use anyhow::Result;
use serde_json::{Value, json};

use super::person::Common;
use crate::client::percent;
use crate::output::short_id;
use crate::output::{cell, table};

pub(super) const NOTES_PATH: &str = "/api/admin/team/end-user-notes";
pub(super) const REDACTION_ADVICE: &str = "to mask credentials, an operator sets `mask = [\"credentials\"]` under `[redaction]` in \
                                           the output of `waggle policy show`, and passes that to `waggle policy apply`";

#[derive(clap::Subcommand)]
pub enum Verb {
    /// List the memories without a project that every end user can read, from before release 0.9.0. Empty in a tenant without end users.
    List(Common),
    /// Keep memories from end users. The team reads them as before.
    Team(Notes),
}

#[derive(clap::Args)]
pub struct Notes {
    /// As printed by `list`.
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
    #[command(flatten)]
    common: Common,
}

pub fn run(verb: &Verb) -> Result<()> {
    match verb {
        Verb::List(common) => list(common),
        Verb::Team(Notes { ids, common }) => {
            let (client, tenant) = common.connect()?;
            let changed = ids
                .iter()
                .map(|id| client.delete(&format!("{NOTES_PATH}/{}?tenant_id={tenant}", percent(id))));
            let notes = changed.collect::<Result<Vec<Value>>>()?;
            let line = |note: &Value| format!("{}: {}.\n", short_id(&cell(&note["id"])), cell(&note["readers"]));
            common
                .output
                .show(&json!({"notes": notes}), || notes.iter().map(line).collect())
        }
    }
}

fn list(common: &Common) -> Result<()> {
    let (client, tenant) = common.connect()?;
    let (mut notes, mut after) = (Vec::new(), String::new());
    loop {
        let page = client.get(&format!("{NOTES_PATH}?tenant_id={tenant}&after={}", percent(&after)))?;
        notes.extend(page["notes"].as_array().into_iter().flatten().cloned());
        let Some(next) = page["next"].as_str() else { break };
        next.clone_into(&mut after);
    }
    common.output.show(&json!({"notes": notes}), || {
        if notes.is_empty() {
            return "No memory reaches the end users of an application.\n".to_owned();
        }
        let row = |note: &Value| {
            vec![
                short_id(&cell(&note["id"])),
                cell(&note["updated_at"]),
                cell(&note["content"]),
            ]
        };
        table(&["ID", "UPDATED", "TEXT"], &notes.iter().map(row).collect::<Vec<_>>())
            + "Every end user can read these. `waggle audience team ID` keeps one for the team alone.\n"
    })
}
