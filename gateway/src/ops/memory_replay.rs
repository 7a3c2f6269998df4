use waggle_domain::base::kind::Role;
use waggle_domain::base::order::Order as _;
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::speaker;
use waggle_language::passage::PassageFinder;

use super::agent::AROUND_DEFAULT;
use waggle_formats::vault::documents::original_url;

use super::prelude::*;
use crate::cursor::Position;

const CAP_EXCEEDED: &str = "decompression_cap_exceeded";
/// Longest text of one entry, without and with `verbose`.
const ENTRY_BYTES_MAX: u32 = 102_400;
const VERBOSE_ENTRY_BYTES_MAX: u32 = 4 * 1024 * 1024;
/// Longest text of a neighbour in an agent's lines. Its own handle leads to the rest.
const NEIGHBOUR_BYTES_MAX: usize = 1_500;
/// A thread's size, unless the budget is smaller.
const THREAD_BYTES: usize = 8_000;

#[derive(Deserialize, JsonSchema)]
pub(super) struct MemoryReplay {
    memory_id: Id,
    /// reflects_on steps; default all
    depth: Option<Depth>,
    /// Long texts uncut
    verbose: bool,
    /// Whole turns
    full: bool,
    /// Turns or sections before and after, up to 100
    #[schemars(extend("x-hidden" = true))]
    around: Option<Int<0, AROUND_MAX>>,
    #[schemars(extend("x-hidden" = true))]
    agent_id: ScopePart,
    #[schemars(extend("x-hidden" = true))]
    format: RecallFormat,
    // Transcripts are longer than memories: the largest budget is 4 MiB of text.
    #[serde(flatten)]
    paging: Paging<Int<TOKEN_BUDGET_MIN, 1_048_576, 5_000>>,
}

output! {
    pub(super) struct Replay {
        memory_id: String,
        count: u32,
        partial: bool,
        depth_used: u32,
        depth_cap: u32,
        walk_truncated: bool,
        empty_reason: Option<&'static str>,
        /// With `format: text`, the turns as lines; the lists are then empty.
        text?: String,
        entries: Vec<ReplayEntry>,
        /// With `around`, for a section of a document: it and its neighbours, in the page's order.
        sections?: Vec<BriefNode>,
    }

    pub(super) struct ReplayEntry {
        transcript_id: String,
        // Absent if the turn was erased.
        #[serde(flatten)]
        turn: Option<ReplayedTurn>,
        source_memory_id: Option<String>,
        memory_ids: Vec<String>,
        distance: u32,
        content: Option<String>,
        status: &'static str,
        error: Option<EntryError>,
    }

    pub(super) struct ReplayedTurn {
        namespace: String,
        session: String,
        role: &'static str,
        turn_index: u32,
        shape: &'static str,
        created_at: String,
        observed_at: String,
        archived_at: Option<String>,
        expires_at: Option<String>,
        original_size: u64,
        compressed_size: u64,
        span_start: Option<u32>,
        span_end: Option<u32>,
        spans: Vec<[u32; 2]>,
        content_bytes: usize,
        truncated: bool,
        /// It says something that has been retired, replaced or corrected.
        superseded?: bool,
    }

    pub(super) struct EntryError {
        error_code: String,
        error: String,
    }
}

impl Operation for MemoryReplay {
    type Output = Replay;
    const TITLE: &str = "Replay transcripts";
    const DESCRIPTION: &str = "A memory's source turns, or one turn, verbatim.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if !["", &cx.caller.principal, &cx.caller.key_id].contains(&self.agent_id.0.as_str()) {
            let what = format!(
                "agent_id mismatch: caller '{}' may only replay as itself",
                cx.caller.principal
            );
            return Err(Fault::new("authorization_failed", what).with_field("agent_id"));
        }
        let is_text = self.format == RecallFormat::Text;
        // Lines are not in the node's order, so their earlier pages are left out here.
        let (shown, skip) = match cx.walk.as_ref().filter(|_| !is_text).map(|walk| &walk.position) {
            None | Some(Position::Behind(..)) => (Vec::new(), 0),
            Some(Position::Shown(shown)) => (shown.clone(), 0),
            Some(Position::Offset(offset)) => (Vec::new(), *offset),
        };
        let default = if is_text { AROUND_DEFAULT } else { 0 };
        let around = self.around.map_or(default, |given| given.0);
        let request = wire::ReplayRequest {
            context: None,
            memory_id: self.memory_id.to_vec(),
            depth: self.depth.map(|depth| depth.0),
            full: self.full || is_text,
            around,
            entry_bytes_max: if self.verbose {
                VERBOSE_ENTRY_BYTES_MAX
            } else {
                ENTRY_BYTES_MAX
            },
            shown,
            skip,
            sections_around: around,
        };
        let found = cx.send(request).await?;
        let failed = found
            .entries
            .iter()
            .filter(|entry| entry.gone || !entry.error_code.is_empty())
            .count();
        if failed > 0 && found.entries.len() == failed && found.rows_total as usize == failed {
            if let Some(refused) = found.entries.iter().find(|entry| !entry.gone) {
                return Err(match refused.error_code.as_str() {
                    CAP_EXCEEDED => Fault::new(CAP_EXCEEDED, refused.error.clone()),
                    _ => Fault::new("internal_error", refused.error.clone()),
                });
            }
            let what = "every transcript under this memory was erased; the memory itself is still there";
            return Err(Fault::new("not_found", what));
        }
        let output = Replay {
            memory_id: id(&self.memory_id.0),
            count: found.rows_total,
            partial: failed > 0,
            depth_used: found.depth_used,
            depth_cap: found.depth_cap,
            walk_truncated: found.walk_truncated,
            empty_reason: match (found.found, found.rows_total) {
                (false, _) => Some("not_found"),
                (true, 0) => Some("no_transcripts"),
                (true, _) => None,
            },
            text: String::new(),
            entries: Vec::new(),
            sections: Vec::new(),
        };
        let link = original_link(&found) + &studio_link(cx, &found, &self.memory_id.0);
        if !found.sections.is_empty() && found.entries.is_empty() {
            let mut reply = sections(cx, output, &found.sections, &self.memory_id.0).await;
            reply.answer.closing = link;
            return Ok(reply);
        }
        let more = found.rows_left as usize > found.entries.len();
        if is_text {
            let mut notes = vec![
                output
                    .empty_reason
                    .filter(|_| !found.found)
                    .unwrap_or_default()
                    .to_owned(),
            ];
            if more || found.walk_truncated {
                notes.push("list_cut: it has more sources than these".to_owned());
            }
            let mut threads = Vec::new();
            if around == AROUND_DEFAULT {
                threads = self::threads(cx, &found, self.paging.bytes() as usize).await?;
            }
            notes.extend(super::threads::note_on_gaps(&threads));
            let versions = Box::pin(super::versions::lines(cx, found.memory.as_ref())).await?;
            let mut items = lines(cx, found, threads).await;
            for (number, line) in (1..).zip(versions) {
                let item = Item::new(list!(Replay.entries), ReplayEntry::default(), &line);
                items.push(Item {
                    sort_key: (i64::MAX, number),
                    ..item.into_line(line)
                });
            }
            let mut reply = Reply::with_items(output, cx.unseen(items));
            reply.answer.make_plain(&notes);
            reply.answer.closing = link;
            return Ok(reply);
        }
        let mut reply = Reply::with_items(output, found.entries.into_iter().map(item).collect());
        reply.answer.more = more;
        Ok(reply)
    }
}

fn original_link(found: &wire::ReplayReply) -> String {
    let mut memories = found.memory.iter().chain(&found.sections);
    let url = memories.find_map(|memory| original_url(&attributes(memory)));
    url.map(|url| format!("\nOriginal: {url}")).unwrap_or_default()
}

/// The last line of an agent's reply, with which it can give its user the source. An end user cannot open Studio.
fn studio_link(cx: &Context<'_>, found: &wire::ReplayReply, item: &[u8]) -> String {
    if !found.found || cx.caller.identity.end_user.is_some() {
        return String::new();
    }
    let turn = found.entries.iter().find(|entry| entry.turn_id == item);
    let url = match turn.and_then(|entry| entry.scope.as_ref()) {
        Some(scope) => crate::studio_links::conversation(&cx.base_url, &scope.project, &scope.session_id, &id(item)),
        None => crate::studio_links::memory(&cx.base_url, &id(item)),
    };
    format!("\nLink: {url}")
}

/// The part of a page around one section. The farthest yield to the budget first.
async fn sections(cx: &Context<'_>, output: Replay, page: &[wire::Memory], own: &[u8]) -> Reply<Replay> {
    let hit = |memory: &wire::Memory| wire::NodeHit {
        memory: Some(memory.clone()),
        ..Default::default()
    };
    let hits = Vec::from_iter(page.iter().map(hit));
    let names = cx.names_of(&hits, &[], &[]).await;
    let lines = Lines {
        names: &names,
        weak: false,
    };
    let centre = page.iter().position(|memory| memory.id == own).unwrap_or(0);
    let mut order = Vec::from_iter(0..page.len());
    order.order_by_key(|number| number.abs_diff(centre));
    let mut items = Vec::new();
    for number in order {
        let memory = &page[number];
        let node = NodeHit::new(&hits[number], memory, &PassageFinder::default()).node;
        let mut item = Item::memory(list!(Replay.sections), node, &memory.id);
        item.sort_key = (number as i64, 0);
        item.hash = wire::short_hash(false, &memory.id);
        if cx.format == RecallFormat::Text {
            item = item.into_line(lines.memory(&hits[number], memory, &memory.content));
        }
        items.push(item);
    }
    let output = Replay {
        empty_reason: None,
        ..output
    };
    let mut reply = Reply::with_items(output, cx.unseen(items));
    if cx.format == RecallFormat::Text {
        reply.answer.make_plain(&[]);
    }
    reply
}

/// What came of the latest replayed turn, if that is of an episode.
async fn threads(cx: &Context<'_>, found: &wire::ReplayReply, budget: usize) -> Result<Vec<wire::Thread>, Fault> {
    let own = found.entries.iter().filter(|entry| !entry.neighbour && !entry.gone);
    let scope = |entry: &wire::ReplayEntry| entry.scope.clone().unwrap_or_default();
    let of_episodes = own
        .clone()
        .filter(|entry| CODING_CLIENTS.contains(&scope(entry).agent_id.as_str()));
    let Some(latest) = of_episodes.max_by_key(|entry| entry.observed_at) else {
        return Ok(Vec::new());
    };
    let left = budget.saturating_sub(own.map(|entry| entry.text.len()).sum());
    let request = |bounded, read_after_index| wire::QueryRequest {
        scope: Some(wire::Scope {
            project: scope(latest).project,
            ..Default::default()
        }),
        mode: wire::query_request::Mode::Replay.into(),
        max_nodes: 1,
        thread_of: latest.turn_id.clone(),
        thread_bytes: (left * 3 / 4).clamp(1, THREAD_BYTES) as u32,
        shows_warnings: true,
        bounded,
        read_after_index,
        ..Default::default()
    };
    Ok(cx.send_read(request).await?.threads)
}

/// The turns in the order said, after the memory unless one of them has its words. The farthest neighbours yield to the budget first.
async fn lines(cx: &Context<'_>, mut found: wire::ReplayReply, threads: Vec<wire::Thread>) -> Vec<Item> {
    // A thread has no activity, and a neighbour outside it would be an answer without its reaction.
    let is_activity = |entry: &wire::ReplayEntry| entry.role == u32::from(Role::Tool.number());
    found
        .entries
        .retain(|entry| threads.is_empty() || !entry.neighbour || is_activity(entry));
    found
        .entries
        .retain(|entry| !(entry.text.is_empty() && entry.error.is_empty()));
    let own = found.entries.iter().filter(|entry| !entry.neighbour);
    let centres =
        Vec::from_iter(own.map(|entry| (entry.scope.clone().unwrap_or_default().session_id, entry.turn_index)));
    found.entries.order_by_cached_key(|entry| {
        let session = entry.scope.as_ref().map_or("", |scope| &scope.session_id);
        let near = centres.iter().filter(|(own, _)| own == session);
        (
            entry.neighbour,
            near.map(|(_, index)| index.abs_diff(entry.turn_index)).min(),
        )
    });
    let memory = found.memory.filter(|memory| {
        memory.state != "current"
            || !found
                .entries
                .iter()
                .any(|entry| entry.text.contains(speaker::split(&memory.content).1))
    });
    let turn = |entry: wire::ReplayEntry| wire::TurnHit {
        text: match entry.text {
            _ if !entry.error.is_empty() => format!("({})", entry.error),
            text if entry.neighbour => PassageFinder::default().excerpt(&text, NEIGHBOUR_BYTES_MAX),
            text => text,
        },
        turn_id: entry.turn_id,
        turn_index: entry.turn_index,
        role: entry.role,
        observed_at: entry.observed_at,
        author: entry.author,
        origin_site: entry.origin_site,
        pasted: entry.pasted,
        superseded: entry.superseded,
        // The project decides whether the line is marked as personal or for members only.
        scope: entry.scope.map(|scope| wire::Scope {
            project: scope.project,
            ..Default::default()
        }),
        ..Default::default()
    };
    let own = found.entries.iter().filter(|entry| !entry.neighbour).count();
    let mut turns: Vec<wire::TurnHit> = found.entries.into_iter().map(turn).collect();
    let (parts, notes): (Vec<_>, Vec<_>) = threads.into_iter().map(|thread| (thread.turns, thread.notes)).unzip();
    let mut parts = parts.concat();
    parts.retain(|part| turns.iter().all(|turn| turn.turn_id != part.turn_id));
    turns.splice(own..own, parts);
    let hit = wire::NodeHit {
        memory,
        ..Default::default()
    };
    let nodes = [vec![hit], notes.concat()].concat();
    let names = cx.names_of(&nodes, &[&turns], &[]).await;
    let lines = Lines {
        names: &names,
        weak: false,
    };
    let item = |line: String, sort_key| Item {
        sort_key,
        ..Item::new(list!(Replay.entries), ReplayEntry::default(), &line).into_line(line)
    };
    // The notes that amend a thread follow it.
    let memories = nodes.iter().enumerate().filter_map(|(number, hit)| {
        let (memory, at) = (hit.memory.as_ref()?, if number == 0 { i64::MIN } else { i64::MAX });
        Some(item(lines.memory(hit, memory, &memory.content), (at, 0)))
    });
    memories
        .chain(
            turns
                .iter()
                .map(|turn| item(lines.whole_turn(turn), (turn.observed_at, turn.turn_index.into()))),
        )
        .collect()
}

fn item(entry: wire::ReplayEntry) -> Item {
    let memory_ids = ids(&entry.memory_ids);
    let mut value = ReplayEntry {
        transcript_id: id(&entry.turn_id),
        source_memory_id: memory_ids.first().cloned(),
        memory_ids,
        distance: entry.distance,
        ..ReplayEntry::default()
    };
    if entry.gone {
        value.status = "erased";
        value.error = Some(EntryError {
            error_code: "not_found".into(),
            error: "the transcript was erased".into(),
        });
    } else {
        let only_span = entry.spans.first().filter(|_| entry.spans.len() == 1);
        value.turn = Some(ReplayedTurn {
            namespace: entry.namespace,
            session: entry.scope.unwrap_or_default().session_id,
            role: role(entry.role),
            turn_index: entry.turn_index,
            shape: "turn",
            created_at: time(entry.created_at),
            observed_at: time(entry.observed_at),
            archived_at: entry.archived_at.map(time),
            expires_at: None,
            original_size: entry.original_bytes,
            compressed_size: entry.compressed_bytes,
            span_start: only_span.map(|span| span.start),
            span_end: only_span.map(|span| span.end),
            spans: entry.spans.iter().map(|span| [span.start, span.end]).collect(),
            content_bytes: entry.text.len(),
            truncated: entry.cut,
            superseded: entry.superseded,
        });
        value.status = match entry.error_code.as_str() {
            "" if entry.cut => "truncated",
            "" => "ok",
            CAP_EXCEEDED => "over_cap",
            _ => "damaged",
        };
        if entry.error_code.is_empty() {
            value.content = Some(entry.text);
        } else {
            value.error = Some(EntryError {
                error_code: entry.error_code,
                error: entry.error,
            });
        }
    }
    Item {
        hash: wire::short_hash(true, &entry.turn_id),
        ..Item::new(list!(Replay.entries), value, &entry.turn_id)
    }
}
