//! Replicated intents. A command has no behaviour: everything uncertain (ids, times, vectors, extracted drafts) was
//! decided before the proposal and is carried inside. `apply` gives each its effect.

use std::fmt;

use crate::base::format::FormatVersion;
use crate::base::id::{EvidenceId, LinkId, MemoryId, PairId, Principal, RequestId, TenantId, TurnId};
use crate::base::kind::{Confidence, Kind, Origin, Relationship, Role};
use crate::base::scope::Scope;
use crate::base::statement::Statement;
use crate::base::time::{Millis, Stamp};
use crate::cluster::meta::{ApiKey, JoinToken, KeyId, NodeInfo, Placement, Tenant};
use crate::cluster::people::ChangePeople;
use crate::cluster::sign_in::ChangeSignIn;
use crate::federation::{Federate, Sites};
use crate::governance::approval::{Decide, Review};
use crate::governance::audit::{Audit, Chain};
use crate::governance::erasure::Erasure;
use crate::governance::policy::Policy;
use crate::graph::attributes::MemoryAttributes;
use crate::graph::memory::{Memory, VectorDraft};
use crate::graph::transcript::storage::{ChangeTurns, TurnLink};
use crate::state::clear::Clear;
use crate::state::curation::{Curate, CurateNotes, UndoCuration};
use crate::state::handoff::{RememberMessages, StoreMessages};
use crate::state::import::ImportRecords;
use crate::state::moving::MoveStep;
use crate::state::recovery::Recovery;
use crate::state::tables::typed::TenantRows;

/// One entry of a shard's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The leader's time; apply raises it if needed so that stamps increase (I-08).
    pub stamp: Stamp,
    /// Who asks, from the credential.
    pub principal: Principal,
    /// Makes a retry harmless; absent for the system's own commands.
    pub request: Option<Request>,
    /// What to do.
    pub command: Command,
}

/// Identity of a mutating call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The caller's (or the gateway's) id.
    pub id: RequestId,
    /// Fingerprint of tool and arguments: the same id with other arguments is refused.
    pub arguments: u64,
}

/// What to do. Numbers of the persisted format are in `proto/log`.
#[derive(Clone, PartialEq, Eq)]
pub enum Command {
    Cluster(ClusterCommand),
    Shard(ShardCommand),
    Tenant(TenantCommand),
}

/// A command's own name says of which sort it is, as in the log's messages.
impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster(command) => command.fmt(f),
            Self::Shard(command) => command.fmt(f),
            Self::Tenant(command) => command.fmt(f),
        }
    }
}

/// Changes the meta shard, which knows the cluster's nodes, tenants and credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterCommand {
    /// The first entry of a cluster.
    InitCluster(Placement),
    /// The next placement, if its version is the one after the stored one.
    ChangePlacement(Placement),
    /// Lets one more node join.
    CreateJoinToken(JoinToken),
    /// A node joins.
    JoinNode(Box<JoinNode>),
    /// A tenant.
    CreateTenant(Tenant),
    /// An API key.
    CreateKey(ApiKey),
    /// End an API key.
    RevokeKey {
        /// Which.
        id: KeyId,
        /// None for an operator of the whole cluster, else the tenant whose key it must be.
        of_tenant: Option<TenantId>,
    },
    /// Create an API key and shorten the life of the one that it replaces.
    RotateKey {
        /// The successor; it has the tenant of the old key.
        new: ApiKey,
        /// The key to replace.
        old: KeyId,
        /// When the old key expires, unless it does so earlier.
        old_expires_at: Millis,
    },
    /// Replaces the site registry by its next version.
    SetSites(Sites),
    /// Replaces a tenant's policy by its next version.
    SetPolicy(TenantId, Policy),
    /// Removes a tenant with its keys, and replaces its policy by [`Policy::deleted`]. Needs format 3.
    DeleteTenant(TenantId),
    /// Changes a tenant's people. Needs format 4.
    ChangePeople(Box<ChangePeople>),
    /// Replaces one record of the authorisation server.
    ChangeSignIn(Box<ChangeSignIn>),
}

/// Changes a shard as a whole, or one of its audit chains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardCommand {
    /// Forget request ids whose time is over.
    ExpireRequests {
        /// Those recorded before this moment.
        before: Millis,
    },
    /// One step on an audit chain. Needs format 2.
    Audit(Box<Audit>),
    /// One step of a move, in one of its two shards.
    MoveStep(Box<MoveStep>),
    /// Raises the format that this shard applies later entries with. Never lowers it.
    ActivateFormat(FormatVersion),
    /// Replaces the cluster's policy in any shard by a newer version.
    SetClusterPolicy(Policy),
}

/// Changes one tenant's rows in its data shard. Only these commands meet quotas and approvals.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TenantCommand {
    /// Store turns, memories and links in one step.
    Remember(Box<Remember>),
    /// Change one memory.
    UpdateMemory(Box<UpdateMemory>),
    /// Erase one memory.
    DeleteMemory {
        /// Whose.
        tenant: TenantId,
        /// Which.
        id: MemoryId,
        /// Refused when the current version is another.
        expected_version: Option<u32>,
    },
    /// Make or strengthen a link.
    StoreLink(StoreLink),
    /// Change a link.
    UpdateLink(UpdateLink),
    /// Erase a link and nothing else.
    DeleteLink {
        /// Whose.
        tenant: TenantId,
        /// Which.
        id: LinkId,
        /// Refused when the current version is another.
        expected_version: Option<u32>,
    },
    /// Settle a conflict.
    ResolveConflict(ResolveConflict),
    /// Vectors of items that were stored as text first.
    AttachVectors(AttachVectors),
    /// Drop the vectors of items and queue them for embedding.
    RequeueVectors(RequeueVectors),
    /// Take in records of an export.
    ImportRecords(Box<ImportRecords>),
    /// Store messages of a transcript, each once.
    StoreMessages(Box<StoreMessages>),
    /// Store what was extracted from stored messages, once.
    RememberMessages(Box<RememberMessages>),
    /// Merge memories into one by hand.
    Canonicalize(Canonicalize),
    /// One step of erasing a scope.
    Clear(Clear),
    /// One step of an erasure or a retention run. Needs format 2.
    Erasure(Box<Erasure>),
    /// Approves or rejects a held write. Needs format 2.
    Decide(Decide),
    /// Memories were shown to somebody.
    NoteUse(NoteUse),
    /// Undo a merge. Needs format 2.
    SplitAlias(Box<SplitAlias>),
    /// Copies a policy into the tenant's data shard, unless a newer one is there.
    InstallPolicy(TenantId, Policy),
    /// Changes a tenant's federation state.
    Federate(Box<Federate>),
    /// Compresses, links, archives or removes turns.
    ChangeTurns(Box<ChangeTurns>),
    /// A [`Remember`] with its links to stored memories. Needs format 3.
    RememberLinked(Box<RememberLinked>),
    /// What a curator made of stored turns. Needs format 3.
    Curate(Box<Curate>),
    /// One step of taking that back. Needs format 3.
    UndoCuration(Box<UndoCuration>),
    /// What a curator made of stored turns and earlier notes. Needs format 4.
    CurateNotes(Box<CurateNotes>),
    /// A step of the trash or of a tenant's restore.
    Recovery(Box<Recovery>),
    /// A tenant's command, with the leader's decision on whether it can wait for approval. Needs format 4.
    Reviewed(Review, Box<Self>),
    /// Deletes several items as one batch, and hides parts of turns. Needs format 8.
    Forget(Box<super::forget::Forget>),
    /// Brings one page of a document in step with its file. Needs format 8.
    ChangeSections(Box<super::sections::ChangeSections>),
}

impl From<ClusterCommand> for Command {
    fn from(command: ClusterCommand) -> Self {
        Self::Cluster(command)
    }
}

impl From<ShardCommand> for Command {
    fn from(command: ShardCommand) -> Self {
        Self::Shard(command)
    }
}

impl From<TenantCommand> for Command {
    fn from(command: TenantCommand) -> Self {
        Self::Tenant(command)
    }
}

impl Command {
    /// The tenant whose rows it touches. A tenant's audit chain counts, because it moves with the tenant.
    pub fn tenant(&self) -> Option<&TenantId> {
        match self {
            Self::Tenant(command) => Some(command.tenant()),
            Self::Shard(ShardCommand::Audit(audit)) if audit.chain == Chain::Data => Some(&audit.tenant),
            Self::Cluster(_) | Self::Shard(_) => None,
        }
    }

    pub const fn as_tenant(&self) -> Option<&TenantCommand> {
        match self {
            Self::Tenant(command) => Some(command),
            Self::Cluster(_) | Self::Shard(_) => None,
        }
    }

    /// Where a write that can be held stores its turns.
    pub fn scope(&self) -> Option<&Scope> {
        match self.as_tenant()? {
            TenantCommand::StoreMessages(store) => Some(&store.scope),
            other => Some(&other.as_remember()?.scope),
        }
    }
}

impl TenantCommand {
    pub fn tenant(&self) -> &TenantId {
        match self {
            Self::Remember(c) => &c.tenant,
            Self::RememberLinked(c) => &c.remember.tenant,
            Self::Curate(c) => &c.remember.tenant,
            Self::CurateNotes(c) => &c.curate.remember.tenant,
            Self::UndoCuration(c) => &c.tenant,
            Self::UpdateMemory(c) => &c.tenant,
            Self::DeleteMemory { tenant, .. } | Self::DeleteLink { tenant, .. } => tenant,
            Self::StoreLink(c) => &c.tenant,
            Self::UpdateLink(c) => &c.tenant,
            Self::ResolveConflict(c) => &c.tenant,
            Self::AttachVectors(c) => &c.tenant,
            Self::RequeueVectors(c) => &c.tenant,
            Self::ImportRecords(c) => &c.tenant,
            Self::StoreMessages(c) => &c.tenant,
            Self::RememberMessages(c) => &c.remember.tenant,
            Self::Canonicalize(c) => &c.tenant,
            Self::InstallPolicy(tenant, _) => tenant,
            Self::Federate(c) => &c.tenant,
            Self::ChangeTurns(c) => &c.tenant,
            Self::Clear(c) => &c.tenant,
            Self::Erasure(c) => &c.tenant,
            Self::Decide(c) => &c.tenant,
            Self::NoteUse(c) => &c.tenant,
            Self::SplitAlias(c) => &c.tenant,
            Self::Reviewed(_, command) => command.tenant(),
            Self::Recovery(c) => &c.tenant,
            Self::Forget(c) => &c.tenant,
            Self::ChangeSections(c) => &c.remember.tenant,
        }
    }

    /// The new turns and memories of a write that can be held.
    pub(crate) fn as_remember(&self) -> Option<&Remember> {
        match self {
            Self::Remember(remember) => Some(remember),
            Self::RememberLinked(linked) => Some(&linked.remember),
            other => Some(&other.as_curate()?.remember),
        }
    }

    pub(crate) fn as_curate(&self) -> Option<&Curate> {
        match self {
            Self::Curate(curate) => Some(curate),
            Self::CurateNotes(notes) => Some(&notes.curate),
            _ => None,
        }
    }
}

/// One call's write together with what it says about stored memories, so that all of it is held, refused or applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RememberLinked {
    /// What is new.
    pub remember: Remember,
    /// The memories that its first memory replaces, each with the ID for the `updates` link if there is no conflict yet.
    pub supersedes: Vec<(MemoryId, LinkId)>,
    /// The stored memories that its turns are evidence for.
    pub turn_links: Vec<TurnLink>,
}

impl RememberLinked {
    /// The note on the resolution that closes a superseded memory.
    pub const NOTE: &str = "named in supersedes";
}

/// Which memories were shown on a day. It makes no version and no change: whoever reads changes nothing that is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoteUse {
    /// Whose.
    pub tenant: TenantId,
    /// The beginning of the day, by UTC.
    pub day: Millis,
    /// At most [`NoteUse::MEMORIES_MAX`]. Those that are gone by then are passed over.
    pub memories: Vec<MemoryId>,
}

impl NoteUse {
    /// Most memories of one command.
    pub const MEMORIES_MAX: usize = 1_000;
}

/// A node that asks to be part of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinNode {
    /// Itself.
    pub node: NodeInfo,
    /// The token that it was given.
    pub token: KeyId,
    /// SHA-256 of the token's secret.
    pub secret_hash: Vec<u8>,
}

/// Turns with what was extracted from them, or memories that somebody stored as such.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remember {
    /// Whose.
    pub tenant: TenantId,
    /// Where.
    pub scope: Scope,
    /// Namespace for a project that is used for the first time.
    pub namespace: String,
    /// Which part of the system asks.
    pub origin: Origin,
    /// Joins the turns of one call.
    pub pair: PairId,
    /// Stored first, verbatim.
    pub turns: Vec<NewTurn>,
    /// Stored, or merged into what is there.
    pub memories: Vec<NewMemory>,
    /// Between `memories`, by position.
    pub links: Vec<NewLink>,
}

/// A turn to store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTurn {
    /// Its identity.
    pub id: TurnId,
    /// Who spoke.
    pub role: Role,
    /// Verbatim after redaction.
    pub text: String,
    /// When it was said.
    pub observed_at: Millis,
    /// Its meaning.
    pub vector: VectorDraft,
}

/// A memory to store unless it is there already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewMemory {
    /// Its identity if it turns out to be new.
    pub id: MemoryId,
    /// Short name.
    pub label: String,
    /// The statement.
    pub content: String,
    /// What sort.
    pub kind: Kind,
    /// The caller's tags, the attributes and the facts as a stored list. Its order decides what a full memory takes.
    pub tags: Vec<String>,
    /// Caller's note.
    pub source_prompt: String,
    /// As [`Memory::metadata`](crate::graph::memory::Memory::metadata). A duplicate keeps its own and takes this one only where it
    /// has none.
    pub metadata: String,
    /// How it came to be believed.
    pub confidence: Confidence,
    /// Stated start of validity.
    pub valid_from: Option<Millis>,
    /// Default start of validity where none is stated (observed_at); None = the stamp.
    pub default_valid_from: Option<Millis>,
    /// Stated end of validity.
    pub valid_to: Option<Millis>,
    /// When it falls due.
    pub due: Option<Millis>,
    /// What the rules read in it.
    pub statement: Statement,
    /// Version of those rules.
    pub rules_version: u32,
    /// What it rests on.
    pub evidence: NewEvidence,
    /// Its meaning.
    pub vector: VectorDraft,
    /// A duplicate that the leader found and apply cannot match by fingerprint.
    pub similar: Option<SimilarMemory>,
}

impl NewMemory {
    /// The attributes that the command gives it.
    pub fn attributes(&self) -> MemoryAttributes {
        MemoryAttributes::from_tags(&self.tags)
    }
}

/// Evidence of a new memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewEvidence {
    /// Its identity.
    pub id: EvidenceId,
    /// Where in the turns of the same command; None = the author's word.
    pub span: Option<NewSpan>,
    /// The words.
    pub text: String,
    /// When it was said; None = the stamp.
    pub observed_at: Option<Millis>,
}

/// A byte range of a turn of the same command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewSpan {
    /// Position in `Remember::turns`.
    pub turn: u32,
    /// First byte.
    pub start: u32,
    /// One past the last byte.
    pub end: u32,
}

/// A stored memory that the leader found equal by label or meaning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SimilarMemory {
    /// Which.
    pub id: MemoryId,
    /// The text version that was compared: a changed one is not merged into.
    pub text_version: u32,
    /// By which rule.
    pub reason: DedupReason,
    /// Cosine in thousandths.
    pub similarity_thousandths: u32,
}

/// By which rule two memories were found to be one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DedupReason {
    /// Same text.
    ExactContent = 1,
    /// Same statement in other words.
    CanonicalForm = 2,
    /// Same label and close in meaning.
    SameLabel = 3,
    /// Very close in meaning.
    Semantic = 4,
}

impl DedupReason {
    /// The number of the persisted format.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// Reads the number of the persisted format.
    pub const fn from_number(number: u8) -> Option<Self> {
        Some(match number {
            1 => Self::ExactContent,
            2 => Self::CanonicalForm,
            3 => Self::SameLabel,
            4 => Self::Semantic,
            _ => return None,
        })
    }

    /// The word of the tool surface.
    pub const fn word(self) -> &'static str {
        match self {
            Self::ExactContent => "exact_content",
            Self::CanonicalForm => "canonical_form",
            Self::SameLabel => "same_label",
            Self::Semantic => "semantic",
        }
    }
}

/// A link between two memories of the same command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewLink {
    /// Its identity if it turns out to be new.
    pub id: LinkId,
    /// Position in `Remember::memories`.
    pub source: u32,
    /// Position in `Remember::memories`.
    pub target: u32,
    /// What it says.
    pub relationship: Relationship,
    /// How it came to be believed.
    pub confidence: Confidence,
    /// 0 to 1000.
    pub weight_thousandths: u32,
    /// Why.
    pub reason: String,
    /// Words that both share.
    pub shared_terms: Vec<String>,
}

/// A change of one memory; None leaves a field alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateMemory {
    /// Whose.
    pub tenant: TenantId,
    /// Which.
    pub id: MemoryId,
    /// Refused when the current version is another.
    pub expected_version: Option<u32>,
    /// The version that the leader read; text and statement below belong to it.
    pub based_on_version: u32,
    /// New short name.
    pub label: Option<String>,
    /// New statement.
    pub content: Option<String>,
    /// A stored list, which replaces the caller's tags and the attributes that do not survive an update.
    pub tags: Option<Vec<String>>,
    /// New start of validity.
    pub valid_from: Option<Millis>,
    /// New end of validity.
    pub valid_to: Option<Millis>,
    /// Replaces what was noted beside it; empty takes it away.
    pub metadata: Option<String>,
    /// What the rules read in the new text; None when the text stays.
    pub statement: Option<Statement>,
    /// Version of those rules.
    pub rules_version: u32,
    /// The meaning of the new text; None when the text stays.
    pub vector: Option<VectorDraft>,
    /// Why, in the caller's words; kept with the version that is replaced.
    pub note: String,
}

impl UpdateMemory {
    /// As `valid_to`, removes the end of validity. Needs format 3.
    pub const NO_END: Millis = Millis(i64::MAX);
}

/// A link that somebody draws.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreLink {
    /// Whose.
    pub tenant: TenantId,
    /// Its identity if it turns out to be new.
    pub id: LinkId,
    /// From.
    pub source: MemoryId,
    /// To.
    pub target: MemoryId,
    /// What it says.
    pub relationship: Relationship,
    /// 0 to 1000.
    pub weight_thousandths: u32,
}

/// A change of one link. Its ends and what it says are what it is: whoever wants others makes another link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateLink {
    /// Whose.
    pub tenant: TenantId,
    /// Which.
    pub id: LinkId,
    /// Refused when the current version is another.
    pub expected_version: Option<u32>,
    /// 0 to 1000.
    pub weight_thousandths: u32,
}

/// Settling a conflict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolveConflict {
    /// Whose.
    pub tenant: TenantId,
    /// The conflict.
    pub link: LinkId,
    /// The end that holds; None: both stay.
    pub winner: Option<MemoryId>,
    /// Why.
    pub note: String,
    /// When the loser ended; None = now.
    pub valid_to: Option<Millis>,
}

/// A deliberate merge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Canonicalize {
    /// Whose.
    pub tenant: TenantId,
    /// Merged away, in this order; at most [`Canonicalize::MEMORIES_MAX`].
    pub memories: Vec<MemoryId>,
    /// What stays.
    pub canonical: MemoryId,
}

impl Canonicalize {
    /// Most memories merged by one command.
    pub const MEMORIES_MAX: usize = 50;
}

/// Vectors that follow their text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttachVectors {
    /// Whose.
    pub tenant: TenantId,
    /// At most [`AttachVectors::ITEMS_MAX`].
    pub items: Vec<LateVector>,
}

impl AttachVectors {
    /// Most vectors in one command (each about 400 bytes).
    pub const ITEMS_MAX: usize = 256;
}

/// Items to embed again after a change of the model. Items that are gone or already queued are skipped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequeueVectors {
    /// Whose.
    pub tenant: TenantId,
    /// At most [`AttachVectors::ITEMS_MAX`].
    pub items: Vec<crate::base::id::Item>,
}

/// One late vector; ignored when the item changed, was erased or has its vector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LateVector {
    /// Of what.
    pub item: crate::base::id::Item,
    /// Text version of the memory that was embedded; 0 for a turn.
    pub text_version: u32,
    /// The vector; None: the model has nothing to say about this text.
    pub vector: Option<crate::graph::memory::Vector>,
}

/// Gate G5: a stated validity blocks only if both state one and the two differ.
pub fn validity_agrees(there: &Memory, new: &NewMemory) -> bool {
    let from_agrees = !there.valid_from_stated || new.valid_from.is_none_or(|from| from == there.valid_from);
    let to_agrees = there.valid_to.is_none() || new.valid_to.is_none() || there.valid_to == new.valid_to;
    from_agrees && to_agrees
}

/// Most drafts of one turn.
pub const DRAFTS_PER_TURN_MAX: usize = 64;

/// Most pieces of one text given to `decompose`.
pub const PIECES_MAX: usize = 500;

/// Undoes a merge: an alias becomes a memory of its own and takes its evidence along.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SplitAlias {
    /// The tenant.
    pub tenant: TenantId,
    /// The memory that has the alias.
    pub id: MemoryId,
    /// The text of the alias.
    pub alias: String,
    /// The id of the restored memory, unless an equal one exists.
    pub new_id: MemoryId,
    /// Its label.
    pub label: String,
    /// What the rules read in the alias.
    pub statement: Statement,
    /// The version of those rules.
    pub rules_version: u32,
    /// Numbers of the evidence rows to move.
    pub evidence: Vec<u32>,
}

/// Planning a split reads a sentence, so `waggle-language` implements it. `Rules` is inferred from that one implementation.
pub trait PlanSplit<Rules>: Sized {
    /// See [`SplitAlias::plan`].
    fn plan(rows: TenantRows<'_>, id: MemoryId, text: &str, new_id: MemoryId) -> Option<Self>;
}

impl SplitAlias {
    /// Plans the command, or returns `None` if the memory has no such alias.
    pub fn plan<Rules>(rows: TenantRows<'_>, id: MemoryId, text: &str, new_id: MemoryId) -> Option<Self>
    where
        Self: PlanSplit<Rules>,
    {
        PlanSplit::plan(rows, id, text, new_id)
    }
}
