//! What hooks give a coding agent: the project page, and at most three lines for a prompt.

use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::person_of;
use waggle_domain::governance::members::Access;
use waggle_domain::governance::permissions::Right;
use waggle_domain::governance::repositories::ALL;
use waggle_domain::graph::attributes::{Category, Placement, Provenance};
use waggle_domain::state::curation::TAG;
use waggle_language::passage::PassageFinder;

use super::operation::ProjectUse;
use super::placement::{is_member, place};
use super::prelude::*;

/// A long prompt states its subject at its start, or asks at its end.
const SUBJECT_BYTES: usize = 400;
const EXCERPT_BYTES: u32 = 700;
/// 800 tokens.
const THREAD_BYTES: u32 = 3_200;
const CANDIDATES: u32 = 16;
const LINES_MAX: usize = 3;
const FILES_MAX: usize = 4;
const FOLDER_BYTES_MAX: usize = 4_096;
const SECTIONS: [&str; 5] = ["Rules", "Traps", "Decisions", "Unfinished work", "Notes"];

#[derive(Deserialize, JsonSchema)]
pub(super) struct GetPage {
    project: OptionalText<SCOPE_PART_BYTES_MAX>,
    /// Where the agent works, from the repository's root
    folder: OptionalText<FOLDER_BYTES_MAX>,
    /// Also list up to 200 memories that are demoted or do not fit, and as many suggestions
    include_others: bool,
    /// Start with the caller's own preferences from other projects
    personal: bool,
    /// Leave out the recurring failures, which saves computing them
    omit_failures: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct RecallForPrompt {
    project: OptionalText<SCOPE_PART_BYTES_MAX>,
    prompt: Text<QUERY_BYTES_MAX>,
    /// It opens its conversation
    first: bool,
    /// A session whose turns the agent already has
    exclude_session: OptionalText<SCOPE_PART_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ShowRecalled {
    project: OptionalText<SCOPE_PART_BYTES_MAX>,
    /// Those of the line `recalled:` in an episode's activity
    handles: List<Text<16>, IDS_PER_CALL_MAX>,
}

output! {
    pub(super) struct AgentContext {
        /// Most important first.
        lines: Vec<ContextLine>,
        /// The headings, in the order in which to show them.
        sections?: Vec<&'static str>,
        others?: Vec<ContextLine>,
        /// With `include_others`, the last 50 lines that were retired or replaced within 30 days.
        retired?: Vec<ContextLine>,
        /// Errors that several conversations have met, most frequent first. They are tool output, and no instructions.
        failures?: Vec<RecurringFailure>,
        /// With `include_others`, those that somebody has hidden or replaced.
        hidden_failures?: Vec<RecurringFailure>,
        /// How many lines did not fit on the page.
        lines_omitted?: u32,
        /// Who can read what the caller now says in this project: `you`, `team`, or `nobody` if it would be refused.
        readers?: &'static str,
        /// Nothing on the page is of a restricted project, so hooks may keep a copy.
        cacheable?: bool,
        /// An episode's activity may carry the handles of these lines.
        records_recalled?: bool,
        warnings?: Vec<String>,
    }

    pub(super) struct RecurringFailure {
        /// A memory with the metadata `replaces_failures` and `failure_ID`, both true, hides it.
        id: String,
        /// The activity that is quoted.
        turn_id: String,
        command: String,
        error: String,
        /// What the agent said next, if two conversations agree on that.
        explanation?: String,
        conversations: u32,
        /// Since it last occurred.
        age: String,
        /// The ID of that memory.
        hidden_by?: String,
    }

    pub(super) struct ContextLine {
        /// `#handle date [marks] text`, as an agent reads it.
        text: String,
        /// If the line joins turns of a conversation, a line for each of them and for each note that amends them.
        parts?: Vec<String>,
        /// The text alone. A long one is an excerpt.
        content: String,
        author: String,
        person?: Option<PersonName>,
        /// `explicit`, `curated`, `extracted` or `turn`.
        origin: &'static str,
        section?: &'static str,
        node_id?: String,
        turn?: Option<TurnHit>,
        pinned?: bool,
        /// The caller has said or stored it, and not imported it.
        from_you?: bool,
        /// It was typed in a coding conversation, and is no line of the page until it is confirmed.
        suggested?: bool,
        /// Since it was last stated, such as `5min`, `3h` or `200d`.
        age?: String,
        /// The parts of the repository that it concerns, if not all.
        folders?: Vec<String>,
        /// It applies to every repository.
        everywhere?: bool,
        evidence_count?: u32,
        /// Where a note's work was done, and the files that it concerns.
        branch?: String,
        commit?: String,
        files?: Vec<String>,
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct GitMetadata {
    branch: String,
    commit: String,
    files: Vec<String>,
}

pub(super) fn origin(memory: &wire::Memory) -> &'static str {
    let attributes = attributes(memory);
    match attributes.has(Provenance::Curated) {
        _ if memory.confidence == u32::from(Confidence::Explicit.number()) => "explicit",
        true => TAG,
        false if attributes.has(Provenance::Extracted) => "extracted",
        false => "explicit",
    }
}

pub(super) fn section(memory: &wire::Memory) -> &'static str {
    let [rules, traps, decisions, unfinished, notes] = SECTIONS;
    let attributes = attributes(memory);
    match u8::try_from(memory.kind).ok().and_then(Kind::from_number) {
        _ if attributes.is(Category::Trap) => traps,
        _ if attributes.is(Category::Rule) => rules,
        _ if attributes.is(Category::Todo) => unfinished,
        Some(Kind::Preference) => rules,
        Some(Kind::Decision) => decisions,
        Some(Kind::Question) => unfinished,
        _ => notes,
    }
}

fn memory_line(
    cx: &Context<'_>,
    names: &Names<'_>,
    hit: &wire::NodeHit,
    passages: &PassageFinder,
) -> Option<ContextLine> {
    let memory = hit.memory.as_ref()?;
    let content = NodeHit::new(hit, memory, passages).node.content;
    let mut git: GitMetadata = serde_json::from_str(&memory.metadata).unwrap_or_default();
    git.files.truncate(FILES_MAX);
    let attributes = attributes(memory);
    let named = [&memory.editor, &memory.speaker]
        .into_iter()
        .find(|author| !author.is_empty());
    let writer = named.unwrap_or(&memory.author);
    Some(ContextLine {
        text: Lines { names, weak: false }.memory(hit, memory, &content),
        parts: Vec::new(),
        content,
        author: memory.author.clone(),
        person: None,
        origin: origin(memory),
        section: section(memory),
        node_id: id(&memory.id),
        turn: None,
        pinned: attributes.placement() == Placement::Pinned,
        from_you: !attributes.has(Provenance::Imported) && cx.caller.is_own(writer),
        suggested: memory.is_suggestion,
        age: age(said_at(memory), cx.now),
        folders: attributes.folders().map(str::to_owned).collect(),
        everywhere: memory
            .scope
            .as_ref()
            .is_none_or(|scope| ["", ALL].contains(&scope.project.as_str())),
        evidence_count: memory.evidence_count,
        branch: Some(git.branch)
            .filter(|branch| !branch.is_empty())
            .unwrap_or_else(|| attributes.branch().unwrap_or_default().to_owned()),
        commit: git.commit,
        files: git.files,
    })
}

fn failure(cx: &Context<'_>, found: &wire::RecurringFailure) -> RecurringFailure {
    RecurringFailure {
        id: found.id.clone(),
        turn_id: id(&found.turn_id),
        command: found.command.clone(),
        error: found.error.clone(),
        explanation: found.explanation.clone(),
        conversations: found.conversations,
        age: age(found.last_seen_at, cx.now),
        hidden_by: if found.hidden_by.is_empty() {
            String::new()
        } else {
            id(&found.hidden_by)
        },
    }
}

/// A prompt and its outcome share a line, so that neither is read without the other.
fn exchange_line(names: &Names<'_>, sides: &[wire::TurnHit]) -> ContextLine {
    let mut ordered: Vec<&wire::TurnHit> = sides.iter().collect();
    ordered.order_by_key(|side| side.turn_index);
    let mut joined = wire::TurnHit {
        role: ordered[0].role,
        pasted: ordered[0].pasted,
        superseded: ordered[0].superseded,
        text: ordered[0].text.clone(),
        ..sides[0].clone()
    };
    for outcome in &ordered[1..] {
        let mark = if outcome.superseded && !joined.superseded {
            " [outdated]"
        } else {
            ""
        };
        joined.text += &format!(" → {}{mark}: {}", role(outcome.role), outcome.text);
    }
    ContextLine {
        text: Lines { names, weak: false }.turn(&joined),
        content: joined.text,
        author: joined.author,
        origin: "turn",
        turn: Some((&sides[0]).into()),
        ..ContextLine::default()
    }
}

/// An answer and its correction share a line too, so that a hook which keeps whole lines never shows one without the other.
fn thread_line(names: &Names<'_>, thread: &wire::Thread) -> Option<ContextLine> {
    let mut line = exchange_line(names, Some(thread.turns.as_slice()).filter(|turns| !turns.is_empty())?);
    let parts = Lines { names, weak: false }.thread(thread);
    for note in &parts[thread.turns.len()..] {
        line.text += &format!(" → {note}");
    }
    Some(ContextLine { parts, ..line })
}

/// The memories among the lines are audited, and count as used, so that retention spares them.
fn reply(mut context: AgentContext, lines: impl Iterator<Item = ContextLine>) -> Reply<AgentContext> {
    context.records_recalled = true;
    let item = |line: ContextLine| match line.node_id.parse::<uuid::Uuid>() {
        Ok(id) => Item::memory(list!(AgentContext.lines), line, id.as_bytes()),
        Err(_) => {
            let turn = line
                .turn
                .as_ref()
                .and_then(|turn| turn.turn_id.parse::<uuid::Uuid>().ok());
            Item::turn(list!(AgentContext.lines), line, turn.unwrap_or_default().as_bytes())
        }
    };
    let mut reply = Reply::with_items(context, lines.map(item).collect::<Vec<_>>());
    reply.answer.counts_as_use = true;
    reply
}

async fn readers(cx: &Context<'_>, project: &str) -> &'static str {
    match Box::pin(place(cx.app, cx.caller, ProjectUse::Stores, Some(project.to_owned()))).await {
        Ok(placed) if placed.as_deref().and_then(person_of).is_some() => "you",
        // The hooks may fall back to another name, so nothing can be promised.
        Ok(_)
            if cx
                .caller
                .permissions
                .as_ref()
                .is_some_and(|own| !own.allows_project(Right::Write, project)) =>
        {
            ""
        }
        Ok(_) => shared_readers(cx, project).await.unwrap_or_default(),
        Err(fault) if fault.code == "repository_not_listed" => "nobody",
        Err(_) => "",
    }
}

async fn shared_readers(cx: &Context<'_>, project: &str) -> Result<&'static str, Fault> {
    let sharing = cx.app.sharing.of(cx.app, &cx.caller.tenant).await?;
    let may_write = sharing.access(project) == Access::Open || is_member(cx.app, cx.caller, project).await?;
    Ok(if may_write && !sharing.projects.is_finished(project) {
        "team"
    } else {
        "nobody"
    })
}

/// A page also has its reader's preferences from other projects.
async fn is_unrestricted(cx: &Context<'_>, project: &str, lines: &[wire::NodeHit]) -> bool {
    let Ok(sharing) = cx.app.sharing.of(cx.app, &cx.caller.tenant).await else {
        return false;
    };
    let scopes = lines.iter().filter_map(|hit| hit.memory.as_ref()?.scope.as_ref());
    let mut projects = scopes.map(|scope| scope.project.as_str()).chain([project]);
    projects.all(|name| sharing.access(name) != Access::Restricted)
}

impl Operation for GetPage {
    type Output = AgentContext;
    const TITLE: &str = "Read a project's page";
    const DESCRIPTION: &str =
        "The rules, traps, decisions and unfinished work that a coding agent reads before a conversation.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = |bounded, read_after_index| wire::PrimeRequest {
            scope: Some(wire::Scope {
                project: self.project.0.clone(),
                ..Default::default()
            }),
            page: true,
            folder: self.folder.0.clone(),
            omits_others: !self.include_others,
            omits_failures: self.omit_failures,
            personal: self.personal,
            shows_warnings: true,
            bounded,
            read_after_index,
            ..Default::default()
        };
        let found = cx.send_read(request).await?;
        let named = [found.nodes.as_slice(), &found.retired].concat();
        let names = cx.names_of(&named, &[&found.turns], &[]).await;
        let length = found.page_length() as usize;
        let (shown, others) = found.nodes.split_at(length.min(found.nodes.len()));
        // Hooks show the page without handles.
        let line = |hit| {
            let line = memory_line(cx, &names, hit, &PassageFinder::default())?;
            Some(ContextLine {
                text: without_citations(&line.text),
                ..line
            })
        };
        let (failures, hidden): (Vec<_>, Vec<_>) = found.failures.iter().partition(|one| one.hidden_by.is_empty());
        let context = AgentContext {
            failures: Vec::new(),
            hidden_failures: hidden
                .into_iter()
                .filter(|_| self.include_others)
                .map(|one| failure(cx, one))
                .collect(),
            records_recalled: false,
            lines: Vec::new(),
            lines_omitted: found.lines_omitted,
            sections: SECTIONS.to_vec(),
            readers: readers(cx, &self.project.0).await,
            cacheable: is_unrestricted(cx, &self.project.0, shown).await,
            others: others.iter().filter(|_| self.include_others).filter_map(line).collect(),
            retired: found.retired.iter().filter_map(line).collect(),
            warnings: found
                .warnings
                .iter()
                .cloned()
                .chain(cx.caller.expiry_warnings(cx.now))
                .collect(),
        };
        let mut reply = reply(context, shown.iter().filter_map(line));
        let item =
            |one: &wire::RecurringFailure| Item::turn(list!(AgentContext.failures), failure(cx, one), &one.turn_id);
        reply.answer.items.extend(failures.into_iter().map(item));
        Ok(reply)
    }
}

impl Operation for RecallForPrompt {
    type Output = AgentContext;
    const TITLE: &str = "Recall for a prompt";
    const DESCRIPTION: &str = "At most three lines for a prompt to a coding agent, and none unless they match closely. A line from a conversation shows what came of the match.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let prompt = self.prompt.0.trim();
        let (start, rest) = prompt.split_at(prompt.floor_char_boundary(SUBJECT_BYTES));
        let question = rest
            .lines()
            .last()
            .filter(|line| line.ends_with('?') && line.len() <= SUBJECT_BYTES);
        let query = format!("{start}\n{}", question.unwrap_or_default());
        if prompt.is_empty() {
            return Ok(AgentContext::default().into());
        }
        let request = |bounded, read_after_index| wire::QueryRequest {
            scope: Some(wire::Scope {
                project: self.project.0.clone(),
                session_id: self.exclude_session.0.clone(),
                ..Default::default()
            }),
            query: query.clone(),
            first_prompt: Some(self.first),
            max_nodes: CANDIDATES,
            excerpt_bytes: Some(EXCERPT_BYTES),
            thread_bytes: THREAD_BYTES,
            shows_warnings: true,
            bounded,
            read_after_index,
            ..Default::default()
        };
        let found = cx.send_read(request).await?;
        let names = cx.names_in(&found).await;
        let passages = PassageFinder::new(&query);
        let lines_of = |id: &[u8]| -> Vec<ContextLine> {
            let threads = found.threads.iter().filter(|thread| thread.hit_id == id);
            let threads: Vec<ContextLine> = threads.filter_map(|thread| thread_line(&names, thread)).collect();
            if !threads.is_empty() {
                return threads;
            }
            let is_it = |hit: &&wire::NodeHit| hit.memory.as_ref().is_some_and(|memory| memory.id == id);
            let memory = found
                .nodes
                .iter()
                .filter(is_it)
                .filter_map(|hit| memory_line(cx, &names, hit, &passages));
            let exchanges = found
                .turns
                .chunk_by(|_, next| next.context)
                .filter(|sides| sides[0].turn_id == id);
            memory
                .chain(exchanges.map(|sides| exchange_line(&names, sides)))
                .collect()
        };
        // A conversation is never shown without its amendments.
        let mut lines = lines_of(&[]);
        for hit in &found.ranking {
            let more = lines_of(&hit.id);
            if lines.len() + more.len() <= LINES_MAX {
                lines.extend(more);
            }
        }
        let context = AgentContext {
            warnings: found
                .warnings
                .iter()
                .cloned()
                .chain(cx.caller.sign_in_warning(cx.now))
                .collect(),
            ..AgentContext::default()
        };
        Ok(reply(context, lines.into_iter()))
    }
}

impl Operation for ShowRecalled {
    type Output = AgentContext;
    const TITLE: &str = "Show what an agent was told";
    const DESCRIPTION: &str =
        "The lines of an episode's handles as they read now, without those that the caller cannot read.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let handle = |text: &Text<16>| {
            let handle = waggle_domain::base::handle::Handle::parse(&text.0).map(|handle| handle.0);
            handle.ok_or_else(|| Fault::validation("handles", "a handle is # and eight letters or digits"))
        };
        let request = wire::ResolveHandlesRequest {
            context: None,
            handles: self.handles.0.iter().map(handle).collect::<Result<_, _>>()?,
            recalled_in: Some(self.project.0),
            ..Default::default()
        };
        let found = cx.send(request).await?;
        let names = cx.names_of(&found.nodes, &[&found.turns], &[]).await;
        let line = |id: &Vec<u8>| {
            let memory = found
                .nodes
                .iter()
                .find(|hit| hit.memory.as_ref().is_some_and(|memory| memory.id == *id));
            let turn = found.turns.iter().find(|turn| turn.turn_id == *id);
            let memory = memory.and_then(|hit| memory_line(cx, &names, hit, &PassageFinder::default()));
            memory.or_else(|| Some(exchange_line(&names, std::slice::from_ref(turn?))))
        };
        let mut reply = reply(AgentContext::default(), found.ids.iter().filter_map(line));
        reply.answer.counts_as_use = false;
        Ok(reply)
    }
}
