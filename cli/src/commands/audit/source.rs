//! Streams an audit log from a server or an export: for each chain, its signed head and then its events.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{decode, print_error};
use waggle_domain::governance::audit::Chain;
use waggle_gateway::audit::{AuditEvent, AuditHead, ChainPage};

use super::Common;

const LINE_BYTES_MAX: u64 = 1 << 20;
const PAGES_PER_PROGRESS_LINE: u64 = 200;

/// One line of an export.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Line {
    Head(Box<AuditHead>),
    Event(Box<AuditEvent>),
}

/// Reads each chain up to the head that it had at the first request.
pub(super) fn from_server(common: &Common, visit: &mut dyn FnMut(Line) -> Result<()>) -> Result<()> {
    let client = common.client.admin()?;
    for chain in Chain::ALL.map(Chain::word) {
        let path = format!("/api/admin/audit-chain?tenant_id={}&chain={chain}", common.tenant());
        let mut page: ChainPage = decode(&client.get(&path)?)?;
        let (first_seq, last_seq) = (page.head.first_seq, page.head.last_seq);
        visit(Line::Head(Box::new(page.head.clone())))?;
        for pages in 1_u64.. {
            for event in page.events.drain(..).filter(|event| event.seq <= last_seq) {
                visit(Line::Event(Box::new(event)))?;
            }
            let Some(after) = page.next.filter(|after| *after < last_seq) else {
                break;
            };
            if pages.is_multiple_of(PAGES_PER_PROGRESS_LINE) {
                print_error(&format!("{chain} chain: at event {after} of {last_seq}"));
            }
            page = decode(&client.get(&format!("{path}&after={after}"))?)?;
            ensure!(
                page.head.first_seq <= first_seq.max(after + 1),
                "retention deleted events before they were read; run the command again"
            );
        }
    }
    Ok(())
}

pub(super) fn from_file(path: &Path, visit: &mut dyn FnMut(Line) -> Result<()>) -> Result<()> {
    let name = path.display();
    let mut reader = BufReader::new(File::open(path).with_context(|| format!("open {name}"))?);
    let mut bytes = Vec::new();
    for number in 1_u64.. {
        bytes.clear();
        let read = (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes);
        if read.with_context(|| format!("read {name}"))? == 0 {
            break;
        }
        let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes).trim_ascii();
        if text.is_empty() {
            continue;
        }
        let line = serde_json::from_slice::<Line>(text).map_err(|error| {
            let what = format!("line {number} of {name} is not part of an audit export: {error}");
            Failure::new(failure::CHECK_FAILED, what)
        })?;
        visit(line)?;
    }
    Ok(())
}
