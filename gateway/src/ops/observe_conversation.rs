use serde::Serialize;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::kind::Role;
use waggle_domain::base::time::Millis;

use super::prelude::*;
use crate::hooks::pre_store_message;
use crate::response::ListOf;

/// The tolerated clock skew.
const AHEAD_MAX: i64 = 5 * 60 * Millis::SECOND;
const NOT_KEPT: &str = "not_kept: it resembles what you have just deleted or stored privately, so nobody can read it. If it is about \
                        something else, repeat this call to store it";
const WORDS_HIDDEN: &str =
    "words_hidden: it repeats what you have just deleted or stored privately, so those words are hidden";

#[derive(Deserialize, JsonSchema)]
pub(super) struct ObserveConversation {
    /// What the user said
    user_message: Text<MESSAGE_BYTES_MAX>,
    /// Your answer; one may be blank
    assistant_response: Text<MESSAGE_BYTES_MAX>,
    #[serde(flatten)]
    scope: Scope,
    /// When; default now
    observed_at: Option<Time>,
}

output! {
    pub(super) struct Observed {
        turn_id: String,
        transcript_ids: Vec<String>,
        verbatim_stored: bool,
        nodes_extracted: usize,
        edges_inferred: usize,
        created_count: usize,
        reused_count: usize,
        redactions: u32,
        project?: String,
        #[serde(flatten)]
        readers: Readers,
        warnings?: Vec<String>,
        extraction_errors?: Vec<String>,
        scope_note?: String,
        /// Current memories on the same subject as a new one.
        possibly_outdated?: Vec<PossibleDuplicate>,
        stored_nodes: Vec<StoredNode>,
        edges: Vec<BriefEdge>,
        conflicts?: Vec<Conflict>,
    }

    pub(super) struct StoredNode {
        #[serde(flatten)]
        node: BriefNode,
        #[serde(flatten)]
        deduplication: Deduplication,
    }
}

impl Operation for ObserveConversation {
    type Output = Observed;
    const TITLE: &str = "Remember a turn";
    const DESCRIPTION: &str =
        "Store a finished turn and extract decisions, preferences, facts. Call after turns worth keeping.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if self.user_message.0.trim().is_empty() && self.assistant_response.0.trim().is_empty() {
            let what = "fields 'user_message' and 'assistant_response' are both blank; give at least one";
            return Err(Fault::validation("user_message", what));
        }
        if let Some(at) = self
            .observed_at
            .map(Time::millis)
            .filter(|at| *at > cx.now.plus(AHEAD_MAX))
        {
            let what = format!("field 'observed_at' is {at}, more than 5 minutes ahead; leave it out for now");
            return Err(Fault::validation("observed_at", what));
        }
        let scope = self.scope.into_wire();
        let project = scope.project.clone();
        let (mut user_message, mut assistant_response) = (self.user_message.0, self.assistant_response.0);
        for (role, text) in [
            (Role::User, &mut user_message),
            (Role::Assistant, &mut assistant_response),
        ] {
            Box::pin(pre_store_message(cx.app, cx.caller, &cx.call, (&scope, role), text)).await?;
        }
        let request = wire::ObserveRequest {
            context: None,
            scope: Some(scope),
            user_message,
            assistant_response,
            observed_at: self.observed_at.map(|at| at.0),
            utc_offset_minutes: cx.utc_offset_minutes,
        };
        let stored = cx.send(request).await?;
        if stored.is_forgotten {
            return Ok(Reply::from(Observed {
                warnings: vec![NOT_KEPT.to_owned()],
                project,
                ..Observed::default()
            }));
        }
        let created_count = stored.stored.iter().filter(|stored| stored.created).count();
        let secrets = stored.secrets_left_out;
        let warning = format!(
            "secrets_left_out: {secrets} places look like secrets; no memory holds them, the stored conversation does"
        );
        let mut warnings = Vec::from_iter((secrets > 0).then_some(warning));
        warnings.extend(stored.has_hidden_words.then(|| WORDS_HIDDEN.to_owned()));
        if let Some(first) = stored.transcript_ids.first().filter(|_| stored.may_be_request) {
            warnings.push(format!(
                "may_repeat_deleted: it is stored, but resembles what you have just deleted or stored privately. If it gives that \
                 away, call delete_node on {}. Otherwise do nothing",
                Handle::of(first)
            ));
        }
        let mut reply = Reply::from(Observed {
            turn_id: id(&stored.pair_id),
            transcript_ids: ids(&stored.transcript_ids),
            verbatim_stored: !stored.transcript_ids.is_empty(),
            nodes_extracted: stored.stored.len(),
            edges_inferred: stored.links.len(),
            created_count,
            reused_count: stored.stored.len() - created_count,
            redactions: stored.redactions,
            warnings,
            extraction_errors: stored.extraction_errors,
            possibly_outdated: stored.possibly_outdated.into_iter().map(Into::into).collect(),
            scope_note: stored.scope_note,
            readers: Readers::of_project(&project),
            project,
            ..Observed::default()
        });
        let lists = (
            list!(Observed.conflicts),
            list!(Observed.stored_nodes),
            list!(Observed.edges),
        );
        add_stored(&mut reply, lists, &stored.conflicts, &stored.stored, &stored.links);
        Ok(reply)
    }
}

/// Lists what a write extracted. Conflicts come first, because they need a decision.
pub(super) fn add_stored<T: Serialize>(
    reply: &mut Reply<T>,
    (conflict_list, node_list, edge_list): (ListOf<Conflict>, ListOf<StoredNode>, ListOf<BriefEdge>),
    conflicts: &[wire::Link],
    stored: &[wire::StoredMemory],
    links: &[wire::Link],
) {
    let items = &mut reply.answer.items;
    items.extend(
        conflicts
            .iter()
            .map(|link| Item::new(conflict_list, link.into(), &link.id)),
    );
    let mut known = Vec::new();
    for stored in stored {
        // Two statements may merge into one memory.
        if let Some(memory) = stored.memory.as_ref().filter(|memory| !known.contains(&&memory.id)) {
            known.push(&memory.id);
            let node = StoredNode {
                node: memory.into(),
                deduplication: stored.into(),
            };
            items.push(Item::memory(node_list, node, &memory.id));
        }
    }
    for link in links {
        if known.contains(&&link.source) && known.contains(&&link.target) {
            reply.attach(edge_list, link.into(), Needs::both(link));
        } else {
            reply.answer.items.push(Item::new(edge_list, link.into(), &link.id));
        }
    }
}
