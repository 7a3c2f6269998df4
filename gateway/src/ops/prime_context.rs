use std::collections::BTreeMap;

use waggle_domain::base::order::Order as _;
use waggle_domain::graph::attributes::Placement;
use waggle_language::passage::PassageFinder;

use super::directory::{Directory, SharedProject};
use super::prelude::*;
use crate::response::Place;

/// The least that a line takes beside its text: its handle and date, or in JSON its ID and its entry in `nodes`.
const TEXT_OVERHEAD_BYTES: u32 = 20;
const JSON_OVERHEAD_BYTES: u32 = 160;
/// The list of projects takes at most this part of the budget.
const PROJECTS_ONE_IN: u32 = 4;
/// In JSON, a smaller budget has room only for the best line of each section.
const PROJECTS_FROM_BYTES: u32 = 2_000;

#[derive(Deserialize, JsonSchema)]
#[expect(
    dead_code,
    reason = "depth, max_subqueries and mode are accepted from older clients and have no effect"
)]
pub(super) struct PrimeContext {
    #[serde(flatten)]
    scope: Scope,
    /// The task, if known
    query: OptionalText<QUERY_BYTES_MAX>,
    /// Quote turns
    include_evidence: bool,
    #[schemars(extend("x-hidden" = true))]
    depth: Option<Int<0, 100>>,
    #[schemars(extend("x-hidden" = true))]
    max_subqueries: Option<Int<0, 1000>>,
    #[schemars(extend("x-hidden" = true))]
    mode: Option<Text<CONTEXT_BYTES_MAX>>,
    format: RecallFormat,
    #[serde(flatten)]
    paging: Paging,
}

output! {
    pub(super) struct Briefing {
        project?: String,
        /// Without a project, the shared ones that the caller may read.
        projects?: Vec<SharedProject>,
        projects_omitted?: u32,
        summary?: String,
        empty_reason?: String,
        hint?: String,
        total_nodes_in_graph: u64,
        warnings?: Vec<String>,
        read_at?: String,
        /// Tells a model that the lines are records.
        notice?: String,
        /// With `format: text`, the sections as lines; the lists are then empty.
        text?: String,
        sections?: Vec<Section>,
        /// How many lines are left for later pages or a larger budget.
        lines_omitted?: u32,
        /// A memory that a section quotes has no `content` here.
        nodes: Vec<NodeHit>,
        conflicts: Vec<Conflict>,
        replay_hits?: Vec<TurnHit>,
        edges?: Vec<BriefEdge>,
    }

    pub(super) struct Section {
        title: String,
        items: Vec<SectionLine>,
    }

    pub(super) struct SectionLine {
        node_id?: String,
        /// For a line without a memory: the turn that it quotes.
        turn_id?: String,
        text?: String,
        /// Who said it, if it is about another person than the caller.
        said_by?: String,
        #[serde(flatten)]
        origin: RemoteOrigin,
        #[serde(flatten)]
        wording: Wording,
    }
}

impl Operation for PrimeContext {
    type Output = Briefing;
    const TITLE: &str = "Brief me";
    const DESCRIPTION: &str =
        "Brief for a conversation or task: conflicts, decisions, constraints, preferences, facts, open questions.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let scope = self.scope.into_wire();
        let request = |bounded, read_after_index| wire::PrimeRequest {
            context: None,
            scope: Some(scope.clone()),
            query: self.query.0.clone(),
            include_evidence: self.include_evidence,
            page: false,
            omits_others: false,
            omits_failures: false,
            budget: Some(wire::PrimeBudget {
                bytes: self.paging.bytes(),
                line_overhead: match self.format {
                    RecallFormat::Json => JSON_OVERHEAD_BYTES,
                    RecallFormat::Text => TEXT_OVERHEAD_BYTES,
                },
                lines_shown: cx.shown_count(),
            }),
            folder: String::new(),
            profile: false,
            personal: true,
            lists_messages: false,
            shows_warnings: true,
            excerpt_bytes: Some(self.paging.excerpt_bytes()),
            bounded,
            read_after_index,
        };
        let found = cx.send_read(request).await?;
        let mut output = Briefing {
            project: found.project.clone(),
            total_nodes_in_graph: found.total_in_scope,
            warnings: found
                .warnings
                .iter()
                .cloned()
                .chain(cx.caller.expiry_warnings(cx.now))
                .collect(),
            read_at: cx.read_at(found.read_at.as_ref()),
            ..Briefing::default()
        };
        if cx.walk.is_none() {
            count_empty_result(&found.empty_reason);
            (output.summary, output.empty_reason, output.hint) =
                (summary(&found), found.empty_reason.clone(), found.hint.clone());
        }
        let passages = PassageFinder::new(&self.query.0);
        let mut notes = [output.warnings.as_slice(), std::slice::from_ref(&output.hint)].concat();
        let has_room = self.format == RecallFormat::Text || self.paging.bytes() >= PROJECTS_FROM_BYTES;
        // The list comes from the leader, which a bounded read must not need.
        if has_room && (!cx.names_project || cx.call.is_for_team) && cx.walk.is_none() && cx.bounded.is_none() {
            let bytes_max = (self.paging.bytes() / PROJECTS_ONE_IN) as usize;
            let directory = Box::pin(Directory::readable(cx, bytes_max)).await?;
            if self.format == RecallFormat::Text {
                notes.extend(directory.note());
            } else {
                output.projects = directory.projects;
                output.projects_omitted = directory.omitted;
            }
        }
        notes.extend(caller_note(cx));
        let rules = rules_of(&found);
        let has_pin = memories(&found).any(|(_, (_, memory))| attributes(memory).placement() == Placement::Pinned);
        let precedence = if has_pin { PRECEDENCE } else { PRECEDENCE_WITHOUT_PINS };
        notes.extend((rules.len() > 1).then(|| precedence.to_owned()));
        let names = cx.names_of(&found.nodes, &[&found.turns, &found.quotes], &[]).await;
        let items = match self.format {
            RecallFormat::Json => items(&found, &rules, &passages, &names),
            RecallFormat::Text => lines(&found, &rules, &names),
        };
        let mut reply = Reply::with_items(output, cx.unseen(items));
        for link in &found.links {
            reply.attach(list!(Briefing.edges), link.into(), Needs::both(link));
        }
        reply.answer.lines_unread = found.lines_omitted as usize;
        // A node gives a walk only so many lines, and a cursor must not lead to the same empty page for ever.
        reply.answer.more = found.lines_omitted > 0 && !reply.answer.items.is_empty();
        reply.answer.sections = found.sections.into_iter().map(|section| section.title).collect();
        reply.answer.read_stamp = found.read_at.map_or(0, |point| point.stamp);
        reply.answer.passages = passages;
        reply.answer.counts_as_use = true;
        if self.format == RecallFormat::Text {
            reply.answer.make_plain(&notes);
        }
        Ok(reply)
    }
}

/// The caller's own lines name no writer. An end user is not the application whose key they use.
fn caller_note(cx: &Context<'_>) -> Option<String> {
    let identity = &cx.caller.identity;
    let owner = identity.owner.as_ref().filter(|_| identity.end_user.is_none())?;
    let name = Some(serde_json::json!(owner.name)).filter(|_| !owner.name.is_empty())?;
    Some(format!(
        "You act for {name}. Lines that name no writer are theirs, or from documents"
    ))
}

fn summary(found: &wire::PrimeReply) -> String {
    let sections = found.sections.iter().filter(|section| !section.items.is_empty());
    let parts: Vec<_> = sections
        .map(|section| format!("{} {}", section.items.len(), section.title.to_lowercase()))
        .collect();
    if parts.is_empty() {
        "nothing is known in this scope yet".to_owned()
    } else if found.lines_omitted > 0 {
        format!("{}, and {} more", parts.join(", "), found.lines_omitted)
    } else {
        parts.join(", ")
    }
}

/// The IDs of the rules and preferences.
fn rules_of(found: &wire::PrimeReply) -> Vec<&[u8]> {
    let memories = found.nodes.iter().flat_map(|hit| &hit.memory);
    let rules = memories.filter(|memory| NodeType::admits(&[NodeType::Rule], memory));
    rules.map(|rule| rule.id.as_slice()).collect()
}

/// The order in which a budget keeps items: by stage, then the project's own, and then by each field that follows.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Priority {
    stage: Stage,
    is_background: bool,
    /// False for the first line of each section, and for the rules.
    is_routine: bool,
    rank: usize,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    #[default]
    FirstLines,
    /// The memories of those lines, and the turns.
    Sources,
    FurtherLines,
    Chats,
}

impl Priority {
    const SOURCES: Self = Self {
        stage: Stage::Sources,
        is_background: false,
        is_routine: false,
        rank: 0,
    };

    fn of(rank: usize, line: &wire::PrimeItem, rules: &[&[u8]]) -> Self {
        Self {
            stage: if line.is_last {
                Stage::Chats
            } else if line.is_further {
                Stage::FurtherLines
            } else {
                Stage::FirstLines
            },
            is_background: line.is_background,
            // Further lines keep the order in which the node reads them, which is then the same on every page.
            is_routine: line.is_further || (rank > 0 && !rules.contains(&line.memory_id.as_slice())),
            rank,
        }
    }
}

fn in_order(mut ranked: Vec<(Priority, Item)>) -> Vec<Item> {
    ranked.order_by_key(|(priority, _)| *priority);
    ranked.into_iter().map(|(_, item)| item).collect()
}

fn memories(found: &wire::PrimeReply) -> impl Iterator<Item = (&[u8], (&wire::NodeHit, &wire::Memory))> {
    found
        .nodes
        .iter()
        .filter_map(|hit| hit.memory.as_ref().map(|memory| (memory.id.as_slice(), (hit, memory))))
}

/// The lines, conflicts, memories and turns by their priority. The memory of a further line follows it.
fn items(found: &wire::PrimeReply, rules: &[&[u8]], passages: &PassageFinder, names: &Names<'_>) -> Vec<Item> {
    let by_id: BTreeMap<_, _> = memories(found).collect();
    let mut quoted = BTreeMap::new();
    let mut ranked = Vec::new();
    for (number, section) in found.sections.iter().enumerate() {
        for (rank, line) in section.items.iter().enumerate() {
            let memory = by_id.get(line.memory_id.as_slice()).copied();
            let origin = memory.map(|(_, memory)| RemoteOrigin::new(&memory.origin_site, &memory.author));
            let quote = quote_of(found, line);
            let local = memory
                .map(|(_, memory)| memory)
                .filter(|memory| memory.origin_site.is_empty());
            let value = SectionLine {
                said_by: Lines { names, weak: false }
                    .colleague(local, quote)
                    .unwrap_or_default()
                    .to_owned(),
                node_id: id(&line.memory_id),
                turn_id: id(&line.turn_id),
                text: line.text.clone(),
                origin: origin.unwrap_or_default(),
                wording: memory
                    .map(|(_, memory)| Wording::of_memory(memory))
                    .or(quote.map(Wording::of_turn))
                    .unwrap_or_default(),
            };
            let identity = [section.title.as_bytes(), b"\0", &line.memory_id, line.text.as_bytes()].concat();
            let mut item = Item::new(list!(Section.items), value, identity);
            item.place = Place::Section(number);
            let priority = Priority::of(rank, line, rules);
            quoted.insert(line.memory_id.as_slice(), priority);
            ranked.push((priority, item));
        }
    }
    for link in &found.conflicts {
        ranked.push((
            Priority::default(),
            Item::new(list!(Briefing.conflicts), link.into(), &link.id),
        ));
    }
    for (id, (hit, memory)) in memories(found) {
        let mut hit = NodeHit::new(hit, memory, passages);
        let mut priority = Priority::SOURCES;
        if let Some(of_line) = quoted.get(id) {
            (hit.node.content, hit.node.content_truncated) = Default::default();
            priority = priority.max(*of_line);
        }
        ranked.push((priority, Item::memory(list!(Briefing.nodes), hit, id)));
    }
    for turn in &found.turns {
        ranked.push((
            Priority::SOURCES,
            Item::new(list!(Briefing.replay_hits), turn.into(), &turn.turn_id),
        ));
    }
    in_order(ranked)
}

fn quote_of<'f>(found: &'f wire::PrimeReply, line: &wire::PrimeItem) -> Option<&'f wire::TurnHit> {
    let is_its = |quote: &&wire::TurnHit| quote.turn_id == line.turn_id && quote.text == line.text;
    found.quotes.iter().find(is_its)
}

/// False for the line of a conflict, which has words of two memories.
fn has_lines(memory: &wire::Memory, line: &wire::PrimeItem) -> bool {
    if !memory.content.trim().contains('\n') {
        return false;
    }
    let joined = Vec::from_iter(memory.content.split_whitespace()).join(" ");
    joined.contains(line.text.trim_matches('…'))
}

/// The lines and turns by their priority.
pub(super) fn lines(found: &wire::PrimeReply, rules: &[&[u8]], names: &Names<'_>) -> Vec<Item> {
    let lines = Lines { names, weak: false };
    let by_id: BTreeMap<_, _> = memories(found).collect();
    let line_of = |line: &wire::PrimeItem| match by_id.get(line.memory_id.as_slice()) {
        // The node has put its text on one line, which would join the commands of a script.
        Some((hit, memory)) if names.keeps_line_breaks && has_lines(memory, line) => {
            let bytes_max = if line.text.contains('…') {
                line.text.len()
            } else {
                usize::MAX
            };
            let text = PassageFinder::default().excerpt(&memory.content, bytes_max);
            Some(lines.memory(hit, memory, &text))
        }
        Some((hit, memory)) => Some(lines.memory(hit, memory, &line.text)),
        None => quote_of(found, line).map(|quote| lines.turn(quote)),
    };
    let mut ranked = Vec::new();
    for (number, section) in found.sections.iter().enumerate() {
        for (rank, line) in section.items.iter().enumerate() {
            let text = line_of(line).unwrap_or_else(|| line.text.replace(char::is_control, " "));
            let mut item = Item::new(list!(Section.items), SectionLine::default(), &text).into_line(text);
            (item.place, item.id) = (Place::Section(number), line.memory_id.as_slice().try_into().ok());
            ranked.push((Priority::of(rank, line, rules), item));
        }
    }
    for turn in &found.turns {
        let item = Item::new(list!(Briefing.replay_hits), TurnHit::default(), &turn.turn_id);
        ranked.push((Priority::SOURCES, item.into_line(lines.turn(turn))));
    }
    in_order(ranked)
}
