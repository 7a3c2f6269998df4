//! Repeats a tenant's later erasures on its unpacked backup, so that each keeps out only what it named.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use serde_json::{Value, json};
use waggle_client::commands::erase::read_text;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_domain::base::id::{ErasedId, Item, TenantId};
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::record::{ErasureRecord, SelectorKind};
use waggle_domain::state::recovery::RemovalRow;
use waggle_domain::state::tables::Row;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_node::Rebuild;
use waggle_proto::wire::erase_request::Selector;

use super::{Remote, patiently};

pub(super) const REMEDY: &str = "give what was erased again with --erased-text-file or --erased-pattern, or admit the unsearched items with --accept-unsearched";
const ROWS_AT_ONCE: usize = 256;

#[derive(clap::Args)]
pub(super) struct ErasureArgs {
    /// A text that was erased since the backup, to erase from it too; - for standard input. Repeat it for each erasure.
    #[arg(long, value_name = "FILE")]
    erased_text_file: Vec<PathBuf>,
    /// The same for an erasure by --pattern.
    #[arg(long, value_name = "REGEX")]
    erased_pattern: Vec<String>,
    /// Also restore what an erasure by text could not search, although it may have that text.
    #[arg(long)]
    accept_unsearched: bool,
}

/// A text or pattern that the operator gives again.
struct Given {
    /// For messages, which never quote it.
    name: String,
    selector: Selector,
    digests: BTreeSet<String>,
}

impl Given {
    fn is(&self, record: &ErasureRecord) -> bool {
        self.digests.contains(&hex::encode(record.digest.bytes()))
    }
}

/// What the running cluster knows.
#[derive(Default)]
pub(super) struct Erasures {
    records: Vec<ErasureRecord>,
    given: Vec<Given>,
    accepts_unsearched: bool,
    is_deleted: bool,
}

#[derive(Default)]
pub(super) struct Repeated {
    /// The last erasures by text, here and at a peer, that could not be repeated.
    pub(super) searched_at: [Millis; 2],
    /// The backup's items before any erasure, if there was one.
    items: Vec<Item>,
}

impl Erasures {
    /// `tenants` are that of the backup, and the target if it is another.
    pub(super) fn fetch(args: &ErasureArgs, tenants: &[&Remote<'_>]) -> Result<Self> {
        let mut all = Self {
            accepts_unsearched: args.accept_unsearched,
            ..Self::default()
        };
        let mut give = |name, selector| {
            all.given.push(Given {
                name,
                selector,
                digests: BTreeSet::new(),
            })
        };
        for path in &args.erased_text_file {
            let name = path.display().to_string();
            let text = match name.as_str() {
                "-" => read_text(std::io::stdin(), "standard input")?,
                _ => read_text(File::open(path).with_context(|| format!("read {name}"))?, &name)?,
            };
            give(format!("the text in {name}"), Selector::Text(text));
        }
        for (number, pattern) in (1..).zip(&args.erased_pattern) {
            give(format!("pattern {number}"), Selector::Pattern(pattern.clone()));
        }
        for remote in tenants {
            let ask = |body: &Value| {
                patiently(|| {
                    remote
                        .admin
                        .post(&format!("/api/admin/tenants/{}/restore/erasures", remote.tenant), body)
                })
            };
            for given in &mut all.given {
                let body = match &given.selector {
                    Selector::Text(text) => json!({"text": text}),
                    Selector::Pattern(pattern) => json!({"pattern": pattern}),
                    _ => continue,
                };
                given.digests.extend(ask(&body)?["digest"].as_str().map(str::to_owned));
            }
            let mut next = Some(json!({}));
            while let Some(body) = next {
                let page = ask(&body)?;
                for row in page["records"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter_map(Value::as_str)
                {
                    match waggle_proto::log::decode_row(waggle_proto::log::RowKind::Removal, &hex::decode(row)?)? {
                        Row::Removal(row) if let RemovalRow::Erasure(record) = *row => all.records.push(record),
                        _ => bail!("the gateway listed a row that is no erasure"),
                    }
                }
                all.is_deleted |= page["tenant_deleted"] == true;
                next = page["next"].as_str().map(|after| json!({"after": after}));
            }
        }
        Ok(all)
    }

    pub(super) fn repeat(&self, tenant: &TenantId, backup: &mut Rebuild, has_later: bool) -> Result<Repeated> {
        let of_backups = backup.noted_erasures(tenant).to_vec();
        let mut records = [self.records.as_slice(), &of_backups].concat();
        // A mistyped text would find nothing, and so let the erased one return.
        if let Some(unknown) = self
            .given
            .iter()
            .find(|given| !self.accepts_unsearched && !records.iter().any(|record| given.is(record)))
        {
            let what = format!(
                "nothing was restored: no erasure of {tenant} is on record for {}",
                unknown.name
            );
            return Err(Failure::new(failure::USAGE, what)
                .next("give it as it was erased; if a peer or an earlier release erased it, add --accept-unsearched")
                .into());
        }
        backup.peek(tenant, |rows| records.retain(|record| !rows.has_erasure(record)))?;
        let last = |records: &[ErasureRecord], kind| {
            let is_open = |record: &&ErasureRecord| {
                record.kind == kind && !self.accepts_unsearched && !self.given.iter().any(|given| given.is(record))
            };
            records
                .iter()
                .filter(is_open)
                .map(|record| record.at)
                .max()
                .unwrap_or_default()
        };
        let [here, at_peers, unnamed] =
            [SelectorKind::Text, SelectorKind::PeerText, SelectorKind::Unnamed].map(|kind| last(&records, kind));
        if self.is_deleted && here.max(at_peers).max(unnamed) > Millis(0) {
            let what = format!(
                "nothing was restored: {tenant} was deleted, so the cluster no longer knows which items were erased after this backup"
            );
            return Err(Failure::new(failure::PARTIAL, what).next(REMEDY).into());
        }
        let mut repeated = Repeated {
            searched_at: [here, at_peers],
            items: Vec::new(),
        };
        if has_later || !records.is_empty() || !self.given.is_empty() {
            print_error("applying later erasures to the backup");
            repeated.items = backup.peek(tenant, items)?;
            let texts: Vec<Selector> = self.given.iter().map(|given| given.selector.clone()).collect();
            backup.repeat_erasures(tenant, &records, &texts, last(&of_backups, SelectorKind::Text))?;
        }
        Ok(repeated)
    }
}

fn items(rows: TenantRows<'_>) -> Vec<Item> {
    let memories = std::iter::successors(Some(rows.memories_after(None, ROWS_AT_ONCE)), |page| {
        Some(rows.memories_after(Some(page.last()?.id), ROWS_AT_ONCE))
    });
    let turns = std::iter::successors(Some(rows.turns_without_body(None, ROWS_AT_ONCE)), |page| {
        Some(rows.turns_without_body(Some(page.last()?.0.id), ROWS_AT_ONCE))
    });
    memories
        .flatten()
        .map(|memory| Item::Memory(memory.id))
        .chain(turns.flatten().map(|(turn, _)| Item::Turn(turn.id)))
        .collect()
}

impl Repeated {
    /// What the backup has lost, in the form in which the cluster reports what it leaves out.
    pub(super) fn missing(&self, rows: TenantRows<'_>) -> impl Iterator<Item = Value> {
        self.items.iter().filter_map(move |item| {
            let (record, id, is_there) = match *item {
                Item::Memory(id) => ("node", ErasedId::from(id), rows.memory(id).is_some()),
                Item::Turn(id) => ("transcript", id.into(), rows.turn_row(id).is_some()),
            };
            let reason = || {
                if rows.has_flag(RemovalFlag::erased(id)) {
                    "erased"
                } else {
                    "unsearched"
                }
            };
            (!is_there).then(|| json!({"record": record, "id": id.to_string(), "reason": reason()}))
        })
    }
}
