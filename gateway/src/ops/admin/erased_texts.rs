//! Lists and lifts the records by which imports mask erased texts.

use waggle_domain::governance::erasure::text::ErasedText;

use super::erase::{send_to, target};
use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListErasedTexts {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct LiftErasedText {
    /// As the erasure or the list gave it
    receipt: Text<NAME_BYTES_MAX>,
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
}

output! {
    pub(crate) struct ErasedTexts {
        tenant_id: String,
        /// The oldest first.
        records: Vec<ErasedTextRecord>,
        /// The most that a tenant can have.
        limit: usize,
    }

    pub(crate) struct ErasedTextRecord {
        receipt: String,
        erased_at: String,
    }

    pub(crate) struct LiftedText {
        tenant_id: String,
        receipt: String,
        lifted: bool,
    }
}

impl Operation for ListErasedTexts {
    type Output = ErasedTexts;
    const TITLE: &str = "List erased texts";
    const DESCRIPTION: &str = "The records by which imports mask erased texts. A record has no text.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        let reply = send_to(cx, &tenant, wire::ErasedTextsRequest::default()).await?;
        let records = reply.records.iter().map(|record| ErasedTextRecord {
            receipt: id(&record.id),
            erased_at: time(record.erased_at),
        });
        Ok(Reply::from(ErasedTexts {
            tenant_id: tenant.to_string(),
            records: records.collect(),
            limit: ErasedText::KEPT_MAX,
        }))
    }
}

impl Operation for LiftErasedText {
    type Output = LiftedText;
    const TITLE: &str = "Lift an erased text's record";
    const DESCRIPTION: &str = "Let imports store an erased text again, here and at the other offices.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        let Ok(receipt) = uuid::Uuid::try_parse(&self.receipt.0) else {
            let what = "field 'receipt' is no receipt; `waggle erase --records` lists them";
            return Err(Fault::validation("receipt", what));
        };
        let request = wire::ErasedTextsRequest {
            context: None,
            lift: receipt.as_bytes().to_vec(),
        };
        send_to(cx, &tenant, request).await?;
        Ok(Reply::from(LiftedText {
            tenant_id: tenant.to_string(),
            receipt: receipt.to_string(),
            lifted: true,
        }))
    }
}
