use waggle_domain::base::format::FormatVersion;

use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct FinalizeUpgrade {
    dry_run: bool,
}

output! {
    #[derive(Deserialize)]
    pub struct Upgrade {
        format_version: FormatChange,
        applied: bool,
        dry_run: bool,
        placement_version: u64,
    }

    #[derive(Deserialize)]
    pub struct FormatChange {
        before: u32,
        after: u32,
    }
}

impl Operation for FinalizeUpgrade {
    type Output = Upgrade;
    const TITLE: &str = "Finalize an upgrade";
    const DESCRIPTION: &str = "Raise the cluster's format version to the highest that every node supports.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = |dry_run| wire::FinalizeUpgradeRequest {
            principal: cx.principal(),
            dry_run,
        };
        let planned = cx.send_meta(request(true)).await?;
        let (after, supported) = (FormatVersion(planned.after), waggle_config::format::supported());
        // Nodes do not know the gateways, which most likely run the same release as this one.
        if !supported.contains(after) {
            let what = format!(
                "this gateway supports format version {supported} and would not be ready with version {after}; start the \
                 new release on all gateways first"
            );
            return Err(Fault::validation("format_version", what));
        }
        let reply = if self.dry_run {
            planned
        } else {
            cx.send_meta(request(false)).await?
        };
        Ok(Reply::from(Upgrade {
            format_version: FormatChange {
                before: reply.before,
                after: reply.after,
            },
            applied: !self.dry_run && reply.before != reply.after,
            dry_run: self.dry_run,
            placement_version: reply.placement_version,
        }))
    }
}
