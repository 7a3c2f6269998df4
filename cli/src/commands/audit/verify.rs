//! `waggle audit verify`: checks both chains of a tenant, on a server or in an export.

use std::path::PathBuf;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{cell, print_error, table};
use waggle_domain::governance::audit::Chain;
use waggle_gateway::audit::{AuditEvent, AuditHead, ChainBreak, Verifier};

use super::Common;
use super::source::{self, Line};

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Verify this export instead of the server's log.
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
    /// Also require that the log continues this earlier export. Finds a rewritten or rolled-back log.
    #[arg(long, value_name = "FILE")]
    against: Option<PathBuf>,
    /// The key that must have signed, as `waggle audit export` prints it. Default: the key that the log names.
    #[arg(long, value_name = "HEX", value_parser = parse_key)]
    public_key: Option<String>,
    #[command(flatten)]
    common: Common,
}

fn parse_key(text: &str) -> Result<String, &'static str> {
    let is_key = text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_key.then(|| text.to_owned()).ok_or("expected 64 hexadecimal digits")
}

/// The verification of one chain.
struct Check {
    head: AuditHead,
    /// The head of the same chain in an earlier export.
    earlier: Option<AuditHead>,
    state: Result<Verifier, ChainBreak>,
}

impl Check {
    fn event(&mut self, event: &AuditEvent) {
        let Ok(verifier) = &mut self.state else { return };
        if let Err(broken) = verifier.check(event) {
            self.state = Err(broken);
        } else if let Some(earlier) = &self.earlier
            && earlier.last_seq == event.seq
            && earlier.hash != event.hash
        {
            let reason = "the chain up to this event differs from the earlier export";
            self.state = Err(ChainBreak { seq: event.seq, reason });
        }
    }

    fn finish(self) -> Value {
        let earlier_seq = self.earlier.map_or(0, |earlier| earlier.last_seq);
        let (mut shown, broken) = match self.state.and_then(Verifier::finish) {
            Ok(_) if earlier_seq > self.head.last_seq => {
                let (seq, reason) = (
                    self.head.last_seq + 1,
                    "the event is in the earlier export, but not here",
                );
                (json!({}), Some(ChainBreak { seq, reason }))
            }
            Ok(report) => (json!(report), None),
            Err(broken) => (json!({}), Some(broken)),
        };
        if earlier_seq > 0 && earlier_seq < self.head.first_seq {
            let chain = &self.head.chain;
            print_error(&format!(
                "warning: the {chain} chain starts after the earlier export ends; they were not compared"
            ));
        }
        shown["chain"] = json!(self.head.chain);
        shown["first_seq"] = json!(self.head.first_seq);
        shown["last_seq"] = json!(self.head.last_seq);
        shown["chain_break"] = json!(broken);
        shown
    }
}

pub(super) fn run(args: &Args) -> Result<()> {
    let mut earlier: Vec<AuditHead> = Vec::new();
    if let Some(path) = &args.against {
        source::from_file(path, &mut |line| {
            if let Line::Head(head) = line {
                earlier.push(*head);
            }
            Ok(())
        })?;
        require_both_chains(&earlier.iter().collect::<Vec<_>>())?;
    }
    let mut public_key = args.public_key.clone();
    public_key = public_key.or_else(|| earlier.first().map(|head| head.public_key.clone()));
    if public_key.is_none() && args.bundle.is_some() {
        print_error("warning: trusting the key in the file; pass --public-key to prove which cluster wrote it");
    }
    let mut checks: Vec<Check> = Vec::new();
    let mut visit = |line: Line| -> Result<()> {
        match line {
            Line::Head(_) if checks.len() == Chain::ALL.len() => return Err(incomplete()),
            Line::Head(head) => {
                let key = public_key.get_or_insert_with(|| head.public_key.clone());
                checks.push(Check {
                    earlier: earlier.get(checks.len()).cloned(),
                    state: Verifier::new(&head, key),
                    head: *head,
                });
            }
            Line::Event(event) => checks.last_mut().ok_or_else(incomplete)?.event(&event),
        }
        Ok(())
    };
    match &args.bundle {
        Some(path) => source::from_file(path, &mut visit)?,
        None => source::from_server(&args.common, &mut visit)?,
    }
    let tenant = require_both_chains(&checks.iter().map(|check| &check.head).collect::<Vec<_>>())?;
    let named = args.common.tenant_id.as_ref().map(ToString::to_string);
    for expected in named.iter().chain(earlier.first().map(|head| &head.tenant_id)) {
        anyhow::ensure!(*expected == tenant, "the log is of tenant {tenant}, not of {expected}");
    }
    let chains: Vec<Value> = checks.into_iter().map(Check::finish).collect();
    let broken = chains.iter().find(|chain| !chain["chain_break"].is_null());
    let report = json!({
        "tenant_id": tenant,
        "chain_holds": broken.is_none(),
        "public_key": public_key,
        "chains": chains,
    });
    args.common.output.show(&report, || chains_table(&chains))?;
    let Some(chain) = broken else { return Ok(()) };
    let (name, at) = (cell(&chain["chain"]), &chain["chain_break"]);
    let what = format!(
        "the {name} chain breaks at event {}: {}",
        at["seq"],
        cell(&at["reason"])
    );
    Err(Failure::new(failure::CHECK_FAILED, what).into())
}

/// Returns their tenant.
fn require_both_chains(heads: &[&AuditHead]) -> Result<String> {
    match heads {
        [data, control]
            if data.chain == Chain::Data.word()
                && control.chain == Chain::Control.word()
                && data.tenant_id == control.tenant_id =>
        {
            Ok(data.tenant_id.clone())
        }
        _ => Err(incomplete()),
    }
}

fn incomplete() -> anyhow::Error {
    let what = "an audit export must hold one tenant's data chain and control chain, each starting with its head";
    Failure::new(failure::CHECK_FAILED, what).into()
}

fn chains_table(chains: &[Value]) -> String {
    let fields = [
        "chain",
        "rows_checked",
        "signatures_checked",
        "unsigned_events",
        "longest_unsigned_ms",
    ];
    let mut rows = Vec::new();
    for chain in chains {
        let mut row = fields.map(|field| cell(&chain[field])).to_vec();
        row.push(
            if chain["chain_break"].is_null() {
                "intact"
            } else {
                "BROKEN"
            }
            .to_owned(),
        );
        rows.push(row);
    }
    table(
        &[
            "CHAIN",
            "EVENTS",
            "SIGNATURES",
            "UNSIGNED",
            "LONGEST UNSIGNED (MS)",
            "RESULT",
        ],
        &rows,
    )
}
