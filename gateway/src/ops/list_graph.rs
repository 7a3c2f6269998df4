//! Lists nodes, edges and turns in id order, for programs that read a graph without exporting it.

use wire::list_request::{Order, What};

use super::application::Filters;
use super::prelude::*;
use crate::cursor::{Position, Walk};

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListTurns {
    #[serde(flatten)]
    page: PageArguments,
    /// Only turns without a session, the newest first
    without_session: bool,
}

#[derive(Deserialize, JsonSchema)]
struct PageArguments {
    #[serde(flatten)]
    scope: ScopeFilter,
    /// Only what this person wrote, by ID
    person: Option<String>,
    #[schemars(extend("x-page-position" = true))]
    limit: Int<1, 200, 100>,
    #[serde(rename = "cursor")]
    _cursor: Option<Cursor>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListNodes {
    #[serde(flatten)]
    page: PageArguments,
    node_type: Option<Vec<NodeType>>,
    /// Of memories; `newest` and `oldest` go by `created_at`
    #[schemars(extend("default" = "id"))]
    order: ListOrder,
    include_invalidated: bool,
    /// Leave the sections of documents out
    without_documents: bool,
    /// Only what this person worded last, by ID
    worded_by: Option<String>,
    /// Only what was last changed at or after this time
    updated_since: Option<Time>,
    /// Only what was last changed before this time
    updated_before: Option<Time>,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum ListOrder {
    Id,
    Newest,
    Oldest,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListEdges {
    #[serde(flatten)]
    page: PageArguments,
    relationship: Option<Vec<EdgeType>>,
    include_invalidated: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListGraph {
    #[serde(flatten)]
    nodes: ListNodes,
    relationship: Option<Vec<EdgeType>>,
}

output! {
    /// Has the lists that its route returns.
    pub(super) struct GraphPage {
        nodes?: Option<Vec<Node>>,
        edges?: Option<Vec<Edge>>,
        transcripts?: Option<Vec<Turn>>,
        read_at?: String,
        next_cursor?: String,
    }

    pub(super) struct Turn {
        transcript_id: String,
        project?: String,
        agent_id?: String,
        session_id?: String,
        turn_index: u32,
        role: &'static str,
        text?: String,
        observed_at: String,
        recorded_at: String,
        author?: String,
        person?: Option<PersonName>,
        node_ids?: Vec<String>,
    }
}

macro_rules! listing {
    ($input:ident, $title:literal, |$this:ident| $page:expr, $include_invalidated:expr, $lists:expr) => {
        impl Operation for $input {
            type Output = GraphPage;
            const TITLE: &str = $title;
            const DESCRIPTION: &str =
                "In id order. Pages do not share a snapshot, and a short page may have a next_cursor.";
            const EFFECT: Effect = Effect::Read;

            async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
                let $this = self;
                let lists = $lists;
                read_page(cx, $page, $include_invalidated, &lists).await
            }
        }
    };
}

listing!(
    ListTurns,
    "List turns",
    |input| input.page,
    false,
    [Selection {
        is_narrowed: input.without_session,
        what: What::Turns,
        kinds: Vec::new(),
        node_types: Vec::new(),
        order: Order::Id,
        ..Selection::default()
    }]
);
listing!(
    ListNodes,
    "List nodes",
    |input| input.page,
    input.include_invalidated,
    [nodes(&input)]
);
listing!(
    ListEdges,
    "List edges",
    |input| input.page,
    input.include_invalidated,
    [edges(input.relationship)]
);
listing!(
    ListGraph,
    "List nodes, then edges",
    |input| input.nodes.page,
    input.nodes.include_invalidated,
    [nodes(&input.nodes), edges(input.relationship)]
);

#[derive(Deserialize, JsonSchema)]
pub(super) struct FilterNodes {
    #[serde(flatten)]
    nodes: ListNodes,
    #[serde(flatten)]
    filters: Filters,
}

impl Operation for FilterNodes {
    type Output = GraphPage;
    const TITLE: &str = "List the nodes that pass filters";
    const DESCRIPTION: &str = "Pages do not share a snapshot, and a short page may have a next_cursor.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let selection = Selection {
            filter: Some(self.filters.into_wire()),
            ..nodes(&self.nodes)
        };
        read_page(cx, self.nodes.page, self.nodes.include_invalidated, &[selection]).await
    }
}

/// What to list, and of which kinds; empty for all.
#[derive(Default)]
struct Selection {
    what: What,
    kinds: Vec<u32>,
    node_types: Vec<NodeType>,
    order: Order,
    filter: Option<wire::MemoryFilter>,
    /// Memories without documents, or turns without a session.
    is_narrowed: bool,
    worded_by: Option<String>,
    updated_since: Option<i64>,
    updated_before: Option<i64>,
}

fn nodes(input: &ListNodes) -> Selection {
    let kinds = input.node_type.clone().unwrap_or_default();
    Selection {
        is_narrowed: input.without_documents,
        what: What::Memories,
        filter: None,
        kinds: NodeType::kinds(&kinds),
        node_types: kinds,
        worded_by: input.worded_by.clone().filter(|person| !person.is_empty()),
        updated_since: input.updated_since.as_ref().map(|at| at.0),
        updated_before: input.updated_before.as_ref().map(|at| at.0),
        order: match input.order {
            ListOrder::Id => Order::Id,
            ListOrder::Newest => Order::Newest,
            ListOrder::Oldest => Order::Oldest,
        },
    }
}

fn edges(kinds: Option<Vec<EdgeType>>) -> Selection {
    Selection {
        what: What::Links,
        kinds: kinds.into_iter().flatten().map(|kind| kind.0).collect(),
        ..Selection::default()
    }
}

async fn read_page(
    cx: &Context<'_>,
    input: PageArguments,
    include_invalidated: bool,
    lists: &[Selection],
) -> Outcome<ListTurns> {
    let (first, mut after) = match cx.walk.as_ref().map(|walk| &walk.position) {
        Some(Position::Behind(list, id)) => (*list, id.to_vec()),
        _ => (0, Vec::new()),
    };
    let has = |what| lists.iter().any(|listed| listed.what == what);
    let mut page = GraphPage {
        nodes: has(What::Memories).then(Vec::new),
        edges: has(What::Links).then(Vec::new),
        transcripts: has(What::Turns).then(Vec::new),
        ..GraphPage::default()
    };
    let worded_by = lists.iter().find_map(|listed| listed.worded_by.clone());
    if worded_by.is_some() && input.person.as_ref().is_some_and(|person| !person.is_empty()) {
        return Err(Fault::validation("worded_by", "give either person or worded_by"));
    }
    let authors = super::people::authors_of(cx, &cx.caller.tenant, worded_by.or(input.person)).await?;
    let (scope, mut limit, mut next) = (input.scope.into_wire(), input.limit.0, None);
    for (
        list,
        Selection {
            what,
            kinds,
            node_types,
            order,
            filter,
            is_narrowed,
            worded_by,
            updated_since,
            updated_before,
        },
    ) in (0..).zip(lists).skip(first.into())
    {
        if limit == 0 {
            next = Some(Position::Behind(list, [0; 16]));
            break;
        }
        let request = wire::ListRequest {
            context: None,
            scope: Some(scope.clone()),
            what: (*what).into(),
            after: std::mem::take(&mut after),
            limit,
            kinds: kinds.clone(),
            include_invalidated,
            order: (*order).into(),
            authors: authors.clone(),
            for_end_users: false,
            filter: filter.clone(),
            without_documents: *is_narrowed && *what == What::Memories,
            without_session: *is_narrowed && *what == What::Turns,
            by_last_wording: worded_by.is_some(),
            updated_since: *updated_since,
            updated_before: *updated_before,
        };
        let found = cx.send(request).await?;
        limit = limit.saturating_sub((found.memories.len() + found.links.len()) as u32);
        page.read_at = cx.read_at(found.read_at.as_ref());
        match what {
            What::Memories => {
                page.nodes = Some(
                    found
                        .memories
                        .into_iter()
                        .filter(|memory| NodeType::admits(node_types, memory))
                        .map(|memory| Node::new(memory, cx.tenant()))
                        .collect(),
                )
            }
            What::Links => page.edges = Some(found.links.iter().map(Into::into).collect()),
            What::Turns => page.transcripts = Some(found.turns.into_iter().map(turn).collect()),
        }
        if let Ok(id) = found.next.try_into() {
            next = Some(Position::Behind(list, id));
            break;
        }
    }
    if let Some(position) = next {
        let walk = Walk {
            started: cx.now,
            position,
            ..Walk::default()
        };
        page.next_cursor = cx.app.cursors.seal(&walk, cx.cursor_binding(), cx.now);
    }
    Ok(page.into())
}

fn turn(turn: wire::StoredTurn) -> Turn {
    let scope = turn.scope.unwrap_or_default();
    Turn {
        transcript_id: id(&turn.id),
        project: scope.project,
        agent_id: scope.agent_id,
        session_id: scope.session_id,
        turn_index: turn.turn_index,
        role: role(turn.role),
        text: turn.text,
        observed_at: time(turn.observed_at),
        recorded_at: time(turn.recorded_at),
        author: turn.author,
        person: None,
        node_ids: ids(&turn.memory_ids),
    }
}
