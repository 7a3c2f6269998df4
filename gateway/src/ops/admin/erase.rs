//! Erases data from a tenant, and reports whether it has left every node's files.

use std::collections::BTreeMap;

use waggle_domain::base::id::TenantId;
use waggle_domain::governance::erasure::literal::Literal;
use waggle_domain::governance::erasure::text::TextHash;
use wire::erase_request::Selector;

use crate::ops::prelude::*;
use crate::route::TenantRpc;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Erase {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// A memory and the episodes that it is derived from
    memory_id: Option<String>,
    session_id: Option<String>,
    /// With `session_id`: only in this project
    project: ScopePart,
    /// What an author wrote, and the same person under any other credential
    author: Option<String>,
    /// A project or an end user, with its name
    whole_project: Option<String>,
    /// A regular expression
    pattern: Option<String>,
    /// A literal, compared without case
    text: Option<String>,
    /// Only count
    dry_run: bool,
    /// The `next` of the previous response
    after: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct EraseConversation {
    session_id: Text<SCOPE_PART_BYTES_MAX>,
    /// Only in this project
    project: ScopePart,
    /// Only count
    dry_run: bool,
    /// The `next` of the previous response
    after: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct MarkReviewed {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// Memories that have no erased words
    memory_ids: List<Text<NAME_BYTES_MAX>, IDS_PER_CALL_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetErasure {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListToReview {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// The `next` of the previous response
    after: Option<String>,
}

output! {
    pub(crate) struct KeptSource {
        project: String,
        /// Absent if the caller cannot read the project.
        source?: String,
    }

    /// A page that loses a section. Its file still has the erased text.
    pub(crate) struct FileToClean {
        project: String,
        /// Absent for an import without a source's name.
        source?: String,
        path: String,
        /// Its imports mask the text. Otherwise its page may have to be released.
        masked?: bool,
    }

    /// What one call selected.
    pub(crate) struct ErasedPage {
        tenant_id: String,
        dry_run: bool,
        memories: u64,
        evidence: u64,
        turns: u64,
        links: u64,
        sessions: u64,
        /// The rows that the search after the removal still found, by kind.
        residue?: Option<BTreeMap<String, u64>>,
        /// Memories that stay, and may have some of what was erased.
        review?: Vec<String>,
        /// Memories that go, and may have somebody else's work. An earlier page may have listed one under `review`.
        removed?: Vec<String>,
        /// The sources of documents that stay without their erased importer's name.
        sources?: Vec<KeptSource>,
        files?: Vec<FileToClean>,
        /// The number of further such pages, in projects that the caller cannot read.
        unreadable_files?: u64,
        /// With `text`: the ID of the record by which imports mask it.
receipt?: String,
/// With `text`: why it gets no such record.
not_recorded?: String,
/// The text is so short that an importer could find it by guessing.
guessable?: bool,
/// The other credentials of the author's person, which are erased too.
        other_authors?: Vec<String>,
        /// Null at the end of the scan.
        next: Option<String>,
    }

    pub(crate) struct ErasureStatus {
        tenant_id: String,
        /// Every node has scrubbed its files.
        complete: bool,
        erased_at: Option<String>,
        pending_nodes: Vec<UnscrubbedNode>,
        unconfirmed_peers: Vec<String>,
        /// The peers of this site, where an author of it is `site:SITE/AUTHOR`.
        peers?: Vec<String>,
        site?: String,
    }

    pub(crate) struct ReviewPage {
        tenant_id: String,
        /// Memories that an erasure may have rewritten, or whose contributors are not all recorded.
        review: Vec<String>,
        /// Null at the end. A page may be empty and still have one.
        next: Option<String>,
    }

    pub(crate) struct Reviewed {
        tenant_id: String,
        reviewed: Vec<String>,
    }

    pub(crate) struct UnscrubbedNode {
        node: u64,
        reason: String,
    }
}

impl Operation for Erase {
    type Output = ErasedPage;
    const TITLE: &str = "Erase data";
    const DESCRIPTION: &str = "Scan for about two seconds and erase what one selector matches. Repeat with `after` until \
                               `next` is null.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        let other_authors = match &self.author {
            Some(author) => {
                cx.app.auth.people.forget(&tenant, author);
                let owner = cx
                    .app
                    .auth
                    .people
                    .owners(&tenant, [author.clone()].into())
                    .await?
                    .into_values()
                    .next();
                crate::ops::people::authors_of(cx, &tenant, owner.map(|owner| owner.id.clone())).await?
            }
            _ => Vec::new(),
        };
        let mut memory_id = self.memory_id;
        if let Some(given) = &mut memory_id {
            *given = Box::pin(full_id(cx, &tenant, given)).await?;
        }
        let given = [
            self.whole_project.map(Selector::WholeProject),
            memory_id.map(Selector::MemoryId),
            self.session_id.map(Selector::SessionId),
            self.author.map(Selector::Author),
            self.pattern.map(Selector::Pattern),
            self.text.map(Selector::Text),
        ];
        let mut selectors: Vec<Selector> = given.into_iter().flatten().collect();
        if selectors.len() != 1 {
            let what = "give exactly one of memory_id, session_id, author, whole_project, pattern and text; it must not be empty";
            return Err(Fault::validation("", what));
        }
        let request = wire::EraseRequest {
            selector: selectors.pop(),
            project: self.project.0,
            dry_run: self.dry_run,
            cursor: self.after.unwrap_or_default(),
            other_authors,
            ..Default::default()
        };
        erase(cx, &tenant, request).await
    }
}

impl Operation for EraseConversation {
    type Output = ErasedPage;
    const TITLE: &str = "Erase your conversation";
    const DESCRIPTION: &str = "Erase what the caller wrote in one session, also from the trash and the nodes' files. Repeat \
                               with `after` until `next` is null.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::EraseRequest {
            selector: Some(Selector::SessionId(self.session_id.0)),
            project: self.project.0,
            dry_run: self.dry_run,
            cursor: self.after.unwrap_or_default(),
            own: true,
            ..Default::default()
        };
        erase(cx, &cx.caller.tenant, request).await
    }
}

/// The digest of a text or pattern, or else the tenant's key for names. No backup has the pepper, so none lets a text be guessed.
pub(super) fn keyed(cx: &Context<'_>, tenant: &TenantId, selector: &Selector) -> Vec<u8> {
    let (kind, text) = match selector {
        Selector::Pattern(pattern) => ("erased pattern", pattern.clone()),
        Selector::Text(text) => (
            "erased text",
            Literal::new(text)
                .map(|literal| literal.normalized().to_owned())
                .unwrap_or_default(),
        ),
        _ => ("erased names", String::new()),
    };
    crate::seal::keyed_hash(
        cx.app.pepper.bytes(),
        &[kind, tenant.as_str(), &text].map(str::as_bytes),
    )[..16]
        .to_vec()
}

pub(crate) async fn erase(cx: &Context<'_>, tenant: &TenantId, mut request: wire::EraseRequest) -> Outcome<Erase> {
    request.keyed = request
        .selector
        .as_ref()
        .map(|selector| keyed(cx, tenant, selector))
        .unwrap_or_default();
    let (dry_run, other_authors) = (request.dry_run, request.other_authors.clone());
    let is_short = matches!(&request.selector, Some(Selector::Text(text)) if TextHash::is_guessable(text));
    let reply = send_to(cx, tenant, request).await?;
    Ok(Reply::from(ErasedPage {
        receipt: id(&reply.receipt),
        guessable: is_short && reply.not_recorded.is_empty(),
        not_recorded: reply.not_recorded,
        tenant_id: tenant.to_string(),
        dry_run,
        memories: reply.memories,
        evidence: reply.evidence,
        turns: reply.turns,
        links: reply.links,
        sessions: reply.sessions,
        residue: (!reply.residue.is_empty()).then(|| reply.residue.into_iter().collect()),
        review: ids(&reply.review),
        removed: ids(&reply.removed),
        sources: Vec::from_iter(reply.sources.into_iter().map(|kept| KeptSource {
            project: kept.project,
            source: kept.name,
        })),
        files: Vec::from_iter(reply.documents.into_iter().map(|page| FileToClean {
            project: page.project,
            source: page.source,
            path: page.path,
            masked: page.is_masked,
        })),
        unreadable_files: reply.unreadable_documents,
        other_authors,
        next: Some(reply.next_cursor).filter(|next| !next.is_empty()),
    }))
}

impl Operation for GetErasure {
    type Output = ErasureStatus;
    const TITLE: &str = "Erasure status";
    const DESCRIPTION: &str = "The nodes and peers that have not confirmed the tenant's erasures.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        status(cx, &tenant).await
    }
}

/// The ID that a handle stands for, also in the trash. Any other text is returned as it is.
async fn full_id(cx: &Context<'_>, tenant: &TenantId, given: &str) -> Result<String, Fault> {
    let Some(handle) = waggle_domain::base::handle::Handle::parse(given) else {
        return Ok(given.to_owned());
    };
    let request = wire::ResolveHandlesRequest {
        handles: vec![handle.0],
        finds_removed: true,
        ..Default::default()
    };
    let mut caller = cx.caller.on_tenant(tenant);
    caller.identity.is_privileged = true;
    let found = cx.app.cluster.call(&caller, &cx.call, request).await?;
    Ok(ids(&found.ids).concat())
}

impl Operation for MarkReviewed {
    type Output = Reviewed;
    const TITLE: &str = "Record a review";
    const DESCRIPTION: &str =
        "Take memories off the list of those to review, until an author or a session is erased again.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        let mut request = wire::ErasureStatusRequest::default();
        for given in &self.memory_ids.0 {
            let full = Box::pin(full_id(cx, &tenant, &given.0)).await?;
            let Ok(id) = uuid::Uuid::try_parse(&full) else {
                return Err(Fault::validation(
                    "memory_ids",
                    "field 'memory_ids' takes only IDs of memories",
                ));
            };
            request.reviewed.push(id.as_bytes().to_vec());
        }
        let reviewed = ids(&request.reviewed);
        send_to(cx, &tenant, request).await?;
        Ok(Reply::from(Reviewed {
            tenant_id: tenant.to_string(),
            reviewed,
        }))
    }
}

impl Operation for ListToReview {
    type Output = ReviewPage;
    const TITLE: &str = "List what erasures left to review";
    const DESCRIPTION: &str = "The memories that may still have an erased author's or session's words. Repeat with `after` until `next` is null.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        let request = wire::ErasureStatusRequest {
            review_after: Some(self.after.unwrap_or_default()),
            ..Default::default()
        };
        let reply = send_to(cx, &tenant, request).await?;
        Ok(Reply::from(ReviewPage {
            tenant_id: tenant.to_string(),
            review: ids(&reply.review),
            next: reply.review_next.filter(|next| !next.is_empty()),
        }))
    }
}

pub(super) async fn status(cx: &Context<'_>, tenant: &TenantId) -> Result<Reply<ErasureStatus>, Fault> {
    let reply = send_to(cx, tenant, wire::ErasureStatusRequest::default()).await?;
    let pending = |node: wire::erasure_status_reply::PendingNode| UnscrubbedNode {
        node: node.node,
        reason: node.reason,
    };
    Ok(Reply::from(ErasureStatus {
        tenant_id: tenant.to_string(),
        complete: reply.pending_nodes.is_empty(),
        erased_at: reply.erased_at.map(time),
        pending_nodes: reply.pending_nodes.into_iter().map(pending).collect(),
        unconfirmed_peers: reply.unconfirmed_peers,
        peers: reply.peers,
        site: reply.site,
    }))
}

/// The existing tenant that a call is about. An operator must name it: erasing from the wrong one would look like success.
pub(crate) async fn target(cx: &Context<'_>, named: &str) -> Result<TenantId, Fault> {
    let tenant = cx.admin_tenant(named)?;
    if cx.caller.is_operator() && named.is_empty() && cx.selected_tenant.is_none() {
        let what = "an operator must name the tenant with tenant_id (--tenant-id)";
        return Err(Fault::validation("tenant_id", what));
    }
    let tenant_id = tenant.to_string();
    if cx
        .send_meta(wire::FindTenantRequest { tenant_id })
        .await?
        .tenant
        .is_none()
    {
        let what = format!("there is no tenant {tenant}; see `waggle tenant list`");
        return Err(Fault::new("not_found", what));
    }
    Ok(tenant)
}

/// Sends a request to the shard of a tenant from [`target`], with the caller as its author.
pub(super) async fn send_to<R: TenantRpc>(
    cx: &Context<'_>,
    tenant: &TenantId,
    request: R,
) -> Result<R::Response, Fault> {
    cx.app
        .cluster
        .call(&cx.caller.on_tenant(tenant), &cx.call, request)
        .await
}
