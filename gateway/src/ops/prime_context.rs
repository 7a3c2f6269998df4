use waggle_language::passage::PassageFinder;

use super::prelude::*;
use crate::response::Place;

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
            folder: String::new(),
            profile: false,
            personal: true,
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
        let rules = rules_of(&found);
        notes.extend((rules.len() > 1).then(|| PRECEDENCE.to_owned()));
        let names = cx.names_of(&found.nodes, &[&found.turns, &found.quotes], &[]).await;
        let items = match self.format {
            RecallFormat::Json => items(&found, &rules, &passages, &names),
            RecallFormat::Text => lines(&found, &rules, &names),
        };
        let mut reply = Reply::with_items(output, cx.unseen(items));
        for link in &found.links {
            reply.attach(list!(Briefing.edges), link.into(), Needs::both(link));
        }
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

fn summary(found: &wire::PrimeReply) -> String {
    let sections = found.sections.iter().filter(|section| !section.items.is_empty());
    let parts: Vec<_> = sections
        .map(|section| format!("{} {}", section.items.len(), section.title.to_lowercase()))
        .collect();
    if parts.is_empty() {
        "nothing is known in this scope yet".to_owned()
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

/// A budget keeps the first line of each section, then the rules, and then the other lines in turn.
fn priority(rank: usize, line: &wire::PrimeItem, rules: &[&[u8]]) -> (bool, usize) {
    (rank > 0 && !rules.contains(&line.memory_id.as_slice()), rank)
}

/// Every section's best line, then conflicts, rules, further lines, memories and turns.
fn items(found: &wire::PrimeReply, rules: &[&[u8]], passages: &PassageFinder, names: &Names<'_>) -> Vec<Item> {
    let memories = || found.nodes.iter().filter_map(|hit| Some((hit, hit.memory.as_ref()?)));
    let mut lines = Vec::new();
    for (number, section) in found.sections.iter().enumerate() {
        for (rank, line) in section.items.iter().enumerate() {
            let memory = memories().find(|(_, memory)| memory.id == line.memory_id);
            let origin = memory.map(|(_, memory)| RemoteOrigin::new(&memory.origin_site, &memory.author));
            let quote = found
                .quotes
                .iter()
                .find(|quote| memory.is_none() && quote.text == line.text);
            let local = memory
                .map(|(_, memory)| memory)
                .filter(|memory| memory.origin_site.is_empty());
            let value = SectionLine {
                said_by: Lines { names, weak: false }
                    .colleague(local, quote)
                    .unwrap_or_default()
                    .to_owned(),
                node_id: id(&line.memory_id),
                text: line.text.clone(),
                origin: origin.unwrap_or_default(),
                wording: memory
                    .map(|(_, memory)| Wording::of_memory(memory))
                    .or(quote.map(Wording::of_turn))
                    .unwrap_or_default(),
            };
            let identity = [section.title.as_bytes(), b"\0", &line.memory_id, line.text.as_bytes()].concat();
            let item = Item::new(list!(Section.items), value, identity);
            lines.push((
                priority(rank, line, rules),
                Item {
                    place: Place::Section(number),
                    ..item
                },
            ));
        }
    }
    lines.extend(
        found
            .conflicts
            .iter()
            .map(|link| ((false, 0), Item::new(list!(Briefing.conflicts), link.into(), &link.id))),
    );
    lines.sort_by_key(|(rank, _)| *rank);
    let mut items: Vec<Item> = lines.into_iter().map(|(_, item)| item).collect();
    for (hit, memory) in memories() {
        let mut hit = NodeHit::new(hit, memory, passages);
        if found
            .sections
            .iter()
            .flat_map(|section| &section.items)
            .any(|line| line.memory_id == memory.id)
        {
            (hit.node.content, hit.node.content_truncated) = Default::default();
        }
        items.push(Item::memory(list!(Briefing.nodes), hit, &memory.id));
    }
    items.extend(
        found
            .turns
            .iter()
            .map(|turn| Item::new(list!(Briefing.replay_hits), turn.into(), &turn.turn_id)),
    );
    items
}

/// Every section's best line, then rules, further lines and turns.
pub(super) fn lines(found: &wire::PrimeReply, rules: &[&[u8]], names: &Names<'_>) -> Vec<Item> {
    let lines = Lines { names, weak: false };
    let line_of = |line: &wire::PrimeItem| {
        let mut memories = found.nodes.iter().filter_map(|hit| Some((hit, hit.memory.as_ref()?)));
        match memories.find(|(_, memory)| memory.id == line.memory_id) {
            Some((hit, memory)) => Some(lines.memory(hit, memory, &line.text)),
            None => found
                .quotes
                .iter()
                .find(|quote| quote.text == line.text)
                .map(|quote| lines.turn(quote)),
        }
    };
    let mut ranked = Vec::new();
    for (number, section) in found.sections.iter().enumerate() {
        for (rank, line) in section.items.iter().enumerate() {
            // A node of the previous release sends no source for a quote.
            let text = line_of(line).unwrap_or_else(|| line.text.replace(char::is_control, " "));
            let mut item = Item::new(list!(Section.items), SectionLine::default(), &text).into_line(text);
            (item.place, item.id) = (Place::Section(number), line.memory_id.as_slice().try_into().ok());
            ranked.push((priority(rank, line, rules), item));
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    let turns = found.turns.iter().map(|turn| {
        let item = Item::new(list!(Briefing.replay_hits), TurnHit::default(), &turn.turn_id);
        item.into_line(lines.turn(turn))
    });
    ranked.into_iter().map(|(_, item)| item).chain(turns).collect()
}
