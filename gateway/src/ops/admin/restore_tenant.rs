//! The calls behind `waggle backup restore-tenant`.

use std::collections::BTreeMap;

use waggle_domain::base::id::TenantId;
use wire::erase_request::Selector;
use wire::restore_tenant_request::Action;

use super::erase::{keyed, send_to, target};
use crate::ops::operation::Payload;
use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Step {
    id: Text<NAME_BYTES_MAX>,
    /// status, begin or switch. Repeat a switch while `switching` is true
    action: Text<8>,
    /// A random number that names the restore, or `undo` of the status
    restore: Option<Text<20>>,
    keep_later: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SendPage {
    id: Text<NAME_BYTES_MAX>,
    /// Leave it out for a dry run
    restore: Option<Text<20>>,
    /// The tenant that the backup is of, if it is another one of this cluster. Its erasures apply too
    source: Option<Text<NAME_BYTES_MAX>>,
    keep_later: bool,
    /// Send the page again with the response's `resume`, until that is null
    resume: Option<Text<32>>,
    /// If the later erasures were repeated on the backup: the time of the last that was not, in milliseconds, or 0
    searched_at: Option<Text<20>>,
    /// The same for the erasures of peers
    peer_searched_at: Option<Text<20>>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListErasures {
    id: Text<NAME_BYTES_MAX>,
    /// Instead of the list, return the digest of this literal
    text: Option<String>,
    /// The same for a regular expression
    pattern: Option<String>,
    /// The `next` of the previous response
    after: Option<Text<64>>,
}

output! {
    pub(crate) struct RecordedErasures {
        /// Rows in the stored format, in hexadecimal.
        records: Vec<String>,
        tenant_deleted: bool,
        digest?: String,
        next: Option<String>,
    }

    pub(crate) struct RestoreStatus {
        tenant_id: String,
        switching: bool,
        /// The restore that undoes the last one.
        undo: Option<String>,
        /// The tenant's number of erasure steps.
        erasures: u64,
    }

    pub(crate) struct ComparedPage {
        counts: BTreeMap<String, u64>,
        missing: Vec<MissingRecord>,
        resume: Option<String>,
    }

    pub(crate) struct MissingRecord {
        record: String,
        id: String,
        /// erased, removed_with_peer, or unsearched if it was gone before an erasure could search it.
        reason: &'static str,
    }
}

fn request(action: Action, restore: Option<&Text<20>>, keeps_later: bool) -> Result<wire::RestoreTenantRequest, Fault> {
    let list = match restore.map(|number| number.0.parse::<std::num::NonZeroU64>()) {
        Some(Ok(number)) => number.get(),
        None if matches!(
            action,
            Action::Status | Action::Erasures | Action::Compare | Action::Screen
        ) =>
        {
            0
        }
        _ => return Err(Fault::validation("restore", "must be a positive number")),
    };
    Ok(wire::RestoreTenantRequest {
        action: action.into(),
        list,
        keeps_later,
        ..Default::default()
    })
}

impl Operation for Step {
    type Output = RestoreStatus;
    const TITLE: &str = "Restore a tenant";
    const DESCRIPTION: &str = "Begin a restore, or switch to it once all its pages are sent.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let action = match self.action.0.as_str() {
            "status" => Action::Status,
            "begin" => Action::Begin,
            "switch" => Action::Switch,
            _ => return Err(Fault::validation("action", "must be status, begin or switch")),
        };
        let tenant = target(cx, &self.id.0).await?;
        let reply = send_to(cx, &tenant, request(action, self.restore.as_ref(), self.keep_later)?).await?;
        Ok(Reply::from(RestoreStatus {
            tenant_id: tenant.to_string(),
            switching: reply.is_switching,
            undo: reply.undo.map(|list| list.to_string()),
            erasures: reply.erasures,
        }))
    }
}

impl Operation for ListErasures {
    type Output = RecordedErasures;
    const TITLE: &str = "List erasures for a restore";
    const DESCRIPTION: &str = "The keyed hashes of what a tenant has erased, also if it has been deleted since.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = cx.admin_tenant(&self.id.0)?;
        if let Some(selector) = self.text.map(Selector::Text).or(self.pattern.map(Selector::Pattern)) {
            return Ok(Reply::from(RecordedErasures {
                digest: hex::encode(keyed(cx, &tenant, &selector)),
                ..Default::default()
            }));
        }
        let mut list = request(Action::Erasures, None, false)?;
        list.resume = self
            .after
            .map(|key| hex::decode(key.0))
            .transpose()
            .map_err(|_| Fault::validation("after", "is malformed"))?;
        let reply = send_to(cx, &tenant, list).await?;
        Ok(Reply::from(RecordedErasures {
            records: reply.erasure_records.iter().map(hex::encode).collect(),
            tenant_deleted: reply.is_deleted,
            digest: String::new(),
            next: reply.resume.map(hex::encode),
        }))
    }
}

fn milliseconds(field: &'static str, given: Option<Text<20>>) -> Result<Option<i64>, Fault> {
    given
        .map(|text| text.0.parse())
        .transpose()
        .map_err(|_| Fault::validation(field, "must be a number"))
}

impl Operation for SendPage {
    type Output = ComparedPage;
    const TITLE: &str = "Send a page of a backup";
    const DESCRIPTION: &str = "Compare a page of at most 16 MiB with the tenant, and stage what differs.";
    const EFFECT: Effect = Effect::IdempotentWrite;
    const PAYLOAD: Payload = Payload::Upload("application/octet-stream");

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        // A dry run may compare with a tenant that is yet to be created.
        let tenant: TenantId = cx.admin_tenant(&self.id.0)?;
        let action = if self.restore.is_some() {
            Action::Stage
        } else {
            Action::Compare
        };
        let mut compare = request(action, self.restore.as_ref(), self.keep_later)?;
        compare.resume = self
            .resume
            .map(|id| hex::decode(id.0))
            .transpose()
            .map_err(|_| Fault::validation("resume", "is malformed"))?;
        compare.searched_at = milliseconds("searched_at", self.searched_at)?;
        compare.peer_searched_at = milliseconds("peer_searched_at", self.peer_searched_at)?;
        let body = cx.take_body();
        compare.page = crate::body::read(&body.headers, body.body, waggle_proto::log::limits::ENTRY_BYTES_MAX)
            .await?
            .to_vec();
        let mut replies = Vec::new();
        if let Some(source) = &self.source {
            let screen = wire::RestoreTenantRequest {
                page: compare.page,
                searched_at: compare.searched_at,
                peer_searched_at: compare.peer_searched_at,
                ..request(Action::Screen, None, false)?
            };
            let mut screened = send_to(cx, &target(cx, &source.0).await?, screen).await?;
            compare.page = std::mem::take(&mut screened.page);
            replies.extend(compare.resume.is_none().then_some(screened));
        }
        replies.push(send_to(cx, &tenant, compare).await?);
        let mut page = ComparedPage {
            counts: BTreeMap::new(),
            missing: Vec::new(),
            resume: None,
        };
        for reply in replies {
            reply
                .counts
                .into_iter()
                .for_each(|(name, count)| *page.counts.entry(name).or_default() += count);
            page.missing.extend(reply.missing.into_iter().map(|one| MissingRecord {
                record: one.record,
                id: uuid::Uuid::from_slice(&one.id).unwrap_or_default().to_string(),
                reason: if one.is_erased {
                    "erased"
                } else if one.is_peers {
                    "removed_with_peer"
                } else {
                    "unsearched"
                },
            }));
            page.resume = reply.resume.map(hex::encode);
        }
        Ok(Reply::from(page))
    }
}
