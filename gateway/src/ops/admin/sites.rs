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
            const DESCRIPTION: &str = "Needs format version 2.";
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
    cx.require_format_2().await?;
    let request = site::Request {
        peer: peer.unwrap_or_default(),
        principal: cx.principal(),
        action: Some(action),
    };
    Ok(cx.send_meta_within(TIMEOUT, request).await?.result.into())
}
