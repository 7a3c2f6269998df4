use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct Timeline {
    /// Around it
    node_id: Option<Id>,
    /// Or a topic
    query: OptionalText<QUERY_BYTES_MAX>,
    limit: Int<1, LIST_MAX, 25>,
    max_depth: Int<0, DEPTH_MAX, 2>,
    /// Evidence too
    #[schemars(extend("default" = true))]
    include_evidence: bool,
    /// From then
    since: Option<Time>,
    /// said: for imports
    order: Option<Clock>,
    /// Only what happened to the lines of the project's page, each with its present text
    #[schemars(extend("x-hidden" = true))]
    lines: bool,
    /// As `lines`, with deletions. A run of those is one event, and so is a run of changes to documents
    #[schemars(extend("x-hidden" = true))]
    activity: bool,
    /// With `activity`, ten or more notes that one writer has changed in one project within a day are one event
    #[schemars(extend("x-hidden" = true))]
    fold: bool,
    /// With `lines` or `activity`, only the changes with this `author`. They are never folded
    #[schemars(extend("x-hidden" = true))]
    author: ScopePart,
    /// Only events up to this time
    #[schemars(extend("x-hidden" = true))]
    until: Option<Time>,
    #[serde(flatten)]
    scope: Scope,
    #[serde(flatten)]
    _paging: Paging,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Clock {
    Stored,
    Said,
}

output! {
    pub(super) struct Events {
        scope: EventFilter,
        warnings?: Vec<&'static str>,
        items: Vec<Event>,
    }

    pub(super) struct EventFilter {
        node_id?: String,
        query?: String,
        project?: String,
        agent_id?: String,
        session_id?: String,
    }

    pub(super) struct Event {
        kind: String,
        timestamp: String,
        /// For a memory from a conversation, when it was first said.
        said_at?: Option<String>,
        label?: String,
        summary?: String,
        node_id?: String,
        edge_id?: String,
        author?: String,
        /// With `lines`: the memory as it is now, and what has replaced it.
        line?: Option<BriefNode>,
        successor?: Option<BriefNode>,
        /// With `activity`: the changes of the run that it stands for, and their project.
        count?: u32,
        project?: String,
        /// With `fold`: the run is one of notes, and began then.
        folded_since?: Option<String>,
    }
}

impl Operation for Timeline {
    type Output = Events;
    const TITLE: &str = "Timeline";
    const DESCRIPTION: &str = "Events of a memory, topic or scope, newest first.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if self.node_id.is_some() && !self.query.0.trim().is_empty() {
            return Err(Fault::validation(
                "query",
                "fields 'node_id' and 'query' exclude each other; leave one out",
            ));
        }
        let scope = self.scope.into_wire();
        let request = wire::TimelineRequest {
            context: None,
            scope: Some(scope.clone()),
            id: self.node_id.map(Id::to_vec).unwrap_or_default(),
            query: self.query.0.clone(),
            limit: self.limit.0,
            max_depth: self.max_depth.0,
            include_evidence: self.include_evidence,
            since: self.since.map(|at| at.0),
            until: cx.first_page_stamp().or(self.until.map(|at| at.0)),
            lines_only: self.lines || self.activity,
            as_activity: self.activity,
            folds: self.fold,
            author: self.author.0,
            by_time_said: self.order == Some(Clock::Said),
        };
        let scope = EventFilter {
            node_id: id(&request.id),
            query: self.query.0,
            project: scope.project,
            agent_id: scope.agent_id,
            session_id: scope.session_id,
        };
        let found = cx.send(request).await?;
        let output = Events {
            scope,
            warnings: warnings([(found.more, "list_cut")]),
            items: Vec::new(),
        };
        let mut reply = Reply::with_items(output, cx.unseen(found.items.into_iter().map(item)));
        reply.answer.read_stamp = found.until;
        Ok(reply)
    }
}

fn item(item: wire::TimelineItem) -> Item {
    let (node_id, edge_id) = (id(&item.memory_id), id(&item.link_id));
    let identity = format!("{} {} {node_id} {edge_id} {}", item.kind, item.at, item.number);
    let event = Event {
        kind: item.kind,
        timestamp: time(item.at),
        said_at: item.said_at.map(time),
        label: item.label,
        summary: item.summary,
        node_id,
        edge_id,
        author: item.author,
        line: item.line.as_ref().map(Into::into),
        successor: item.successor.as_ref().map(Into::into),
        count: item.count,
        project: item.project,
        folded_since: item.folded_since.map(time),
    };
    Item::named(list!(Events.items), event, &identity)
}
