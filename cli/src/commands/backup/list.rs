//! `waggle backup list`: the backups of a location, their lines, and the periods that they can restore.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::output::{OutputArgs, cell, print_error, table};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::time::Millis;

use super::catalog::{Catalog, Found};
use super::clock;
use super::lines::{Line, Lines};
use super::location::Location;
use super::report::describe;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let location = Location::open(&args.from, false)?;
    let catalog = Catalog::read(&location)?;
    let mut damaged = BTreeSet::new();
    for backup in catalog.complete() {
        if let Some(file) = backup.first_missing(&location.list(&backup.id)?.files, backup.segments()) {
            let id = &backup.id;
            print_error(&format!(
                "warning: {id}/{file} is missing; `waggle backup verify` says what can still be restored"
            ));
            damaged.insert(id);
        }
    }
    let backups = Vec::from_iter(catalog.backups.iter().map(|(id, found)| match found {
        Found::Complete(backup) if damaged.contains(id) => {
            let mut fields = describe(backup);
            (fields["state"], fields["restorable_until"]) = ("damaged".into(), Value::Null);
            fields
        }
        Found::Complete(backup) => describe(backup),
        Found::Incomplete { .. } => json!({"id": id, "state": "incomplete"}),
        Found::Unreadable(error) => json!({"id": id, "state": "unreadable", "error": format!("{error:#}")}),
    }));
    let all = Lines::of(&catalog);
    let lines = Vec::from_iter(all.all.iter().map(|line| describe_line(&all, line)));
    let periods = periods(&all, &damaged, System::new().wall());
    let fields = json!({"backups": backups, "lines": lines, "periods": periods});
    args.output.show(&fields, || {
        if backups.is_empty() {
            return format!("{} has no backups\n", args.from);
        }
        let mut columns = vec![
            ("ID", "id"),
            ("STATE", "state"),
            ("KIND", "kind"),
            ("TENANT", "tenant"),
            ("STARTED", "started_at"),
            ("ROWS", "rows"),
            ("BYTES", "bytes"),
        ];
        columns.extend((lines.len() > 1).then_some(("LINE", "line")));
        let of_lines = [
            ("LINE", "line"),
            ("BACKUPS", "backups"),
            ("PARENT", "parent"),
            ("FORKED AT", "forked_at"),
            ("REPLACED BY", "replaced_by"),
        ];
        let of_periods = [("RESTORABLE FROM", "from"), ("UNTIL", "until"), ("LINE", "line")];
        let sections = [
            (&backups, &columns[..]),
            (&lines, &of_lines[..]),
            (&periods, &of_periods[..]),
        ];
        let filled = sections.into_iter().filter(|(rows, _)| !rows.is_empty());
        Vec::from_iter(filled.map(|(rows, columns)| tabulate(rows, columns))).join("\n")
    })
}

fn tabulate(items: &[Value], columns: &[(&str, &str)]) -> String {
    let row = |item: &Value| Vec::from_iter(columns.iter().map(|(_, field)| cell(&item[*field])));
    let titles = Vec::from_iter(columns.iter().map(|(title, _)| *title));
    table(&titles, &Vec::from_iter(items.iter().map(row)))
}

fn describe_line<'a>(all: &Lines<'a>, line: &Line<'a>) -> Value {
    let fork = line.parent.as_ref();
    json!({
        "line": line.name,
        "cluster_id": line.newest().cluster_id,
        "backups": line.backups.len(),
        "parent": fork.map(|fork| &fork.line),
        "forked_from": fork.and_then(|fork| fork.backup.as_ref()),
        "forked_at": fork.and_then(|fork| fork.moment).map(|at| Millis(at).to_string()),
        "forked_after_entries": fork.and_then(|fork| fork.entries),
        "replaced_by": all.successor(line).map(|successor| &successor.name),
    })
}

/// Oldest first. Those of one line that touch are joined.
fn periods(lines: &Lines<'_>, damaged: &BTreeSet<&String>, now: Millis) -> Vec<Value> {
    let mut all = Vec::new();
    for line in &lines.all {
        let each = line
            .backups
            .iter()
            .filter(|it| !damaged.contains(&it.id))
            .flat_map(|it| clock::periods(&line.backups, it, now));
        let mut own = Vec::from_iter(each.map(|period| period.into_inner()));
        own.sort_unstable();
        own.dedup_by(|next, last| {
            let touches = next.0 <= last.1;
            last.1 = if touches { last.1.max(next.1) } else { last.1 };
            touches
        });
        all.extend(own.into_iter().map(|period| (period, line)));
    }
    all.sort_by_key(|(period, _)| *period);
    Vec::from_iter(all.into_iter().map(|((from, until), line)| {
        let (from, until) = (Millis(from).to_string(), Millis(until).to_string());
        json!({"cluster_id": line.newest().cluster_id, "line": line.name, "from": from, "until": until})
    }))
}
