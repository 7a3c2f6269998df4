//! Federation. Inputs and outputs are the messages of `wire/site.proto`.

use std::time::Duration;

use wire::site;

use crate::ops::prelude::*;

/// Some actions wait for the peer.
const TIMEOUT: Duration = Duration::from_secs(45);

macro_rules! actions {
    ($($name:ident: $action:ident($body:ident), $effect:ident, $title:literal;)*) => {$(
        #[derive(Deserialize, JsonSchema)]
        pub(crate) struct $name {
            peer: Option<String>,
            #[serde(flatten)]
            body: site::$body,
        }

        impl Operation for $name {
            type Output = Option<site::response::Result>;
            const TITLE: &str = $title;
            const DESCRIPTION: &str = "For an operator. docs/operate/federation.md describes it.";
            const EFFECT: Effect = Effect::$effect;

            async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
                administer(cx, self.peer, site::request::Action::$action(self.body)).await
            }
        }
    )*};
}

actions! {
    ListSites: List(Empty), Read, "Federation status";
    InviteSite: Invite(Invite), Write, "Invite a peer";
    AcceptSite: Accept(Accept), IdempotentWrite, "Accept an invitation";
    RemoveSite: Remove(Empty), Destructive, "Remove a peer";
    Share: Share(Share), IdempotentWrite, "Share namespaces with a peer";
    Unshare: Unshare(Unshare), IdempotentWrite, "Stop sharing namespaces";
    SendNames: SendNames(SendNames), IdempotentWrite, "Send or withhold the names of authors";
    SetTransit: SetTransit(SetTransit), IdempotentWrite, "Let what third sites wrote cross, or end that";
    PauseSite: Pause(Empty), IdempotentWrite, "Pause a peer";
    ResumeSite: Resume(Empty), IdempotentWrite, "Resume a peer";
    VerifySite: Verify(Verify), IdempotentWrite, "Compare and repair one page of shared records";
    EvictSite: Evict(Evict), Destructive, "Remove one page of a peer's data from this site only";
    RotateSiteKey: RotateKey(Empty), Write, "Replace this site's key and pause its peers";
    TrustSite: Trust(Trust), IdempotentWrite, "Pin a peer's new key";
    ListQuarantine: Quarantine(Selection), Read, "List quarantined records";
    RetryQuarantine: Retry(Selection), IdempotentWrite, "Fetch quarantined records again";
    DropQuarantine: Drop(Selection), Destructive, "Discard quarantined records";
}

async fn administer(cx: &Context<'_>, peer: Option<String>, action: site::request::Action) -> Outcome<ListSites> {
    let request = site::Request {
        peer: peer.unwrap_or_default(),
        principal: cx.principal(),
        action: Some(action),
        tenant: String::new(),
    };
    Ok(cx.send_meta_within(TIMEOUT, request).await?.result.into())
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListTeamSites {}

impl Operation for ListTeamSites {
    type Output = site::Overview;
    const TITLE: &str = "List a team's links to other sites";
    const DESCRIPTION: &str = "The peers that have rules for the tenant, with their state, their lag and what crosses.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = super::erase::target(cx, "").await?;
        let request = site::Request {
            principal: cx.principal(),
            tenant: tenant.to_string(),
            action: Some(site::request::Action::List(site::Empty {})),
            ..Default::default()
        };
        let Some(site::response::Result::Overview(mut overview)) = cx.send_meta_within(TIMEOUT, request).await?.result
        else {
            return Err(Fault::internal());
        };
        // Other tenants, addresses and the details of errors are the operator's.
        let shorten = |error: &mut String| error.truncate(error.find(':').unwrap_or(error.len()));
        // A link without any rule is no other tenant's, and may be meant for this one.
        overview
            .peers
            .retain(|peer| peer.feeds.is_empty() || peer.feeds.iter().any(|feed| feed.tenant == tenant.as_str()));
        for peer in &mut overview.peers {
            peer.feeds.retain(|feed| feed.tenant == tenant.as_str());
            if peer.feeds.is_empty() {
                peer.warning = peer
                    .warning
                    .as_ref()
                    .map(|_| "it has no share rule here; ask your operator".to_owned());
            } else if peer.feeds.iter().all(|feed| !feed.shares_nothing) {
                peer.warning = None;
            }
            peer.addresses.fill("hidden".to_owned());
            peer.error.iter_mut().for_each(shorten);
            for feed in &mut peer.feeds {
                feed.unconfirmed.clear();
                feed.error.iter_mut().for_each(shorten);
            }
        }
        Ok(overview.into())
    }
}
