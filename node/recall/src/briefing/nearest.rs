//! The memories that a new one may replace or repeat. No threshold tells a successor from a neighbour, so they are only ranked, and
//! the writer decides.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::Kind;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::governance::members::Access;
use waggle_domain::governance::projects::Projects;
use waggle_domain::governance::repositories::is_shared_name;
use waggle_domain::graph::memory::{Memory, Vector};

use super::relevance::read_line;
use super::summary::{Class, Summary};
use super::{candidates, has_wider_copy};
use crate::index::{Filter, Items, StateFilter};
use crate::pipeline::{Request, Source};
use crate::project::{Candidate, ranked, select, select_nearest};
use crate::rank::durability::cosine;

/// The lines that the writer of a note is shown, and those for a rule.
const NOTES_MAX: usize = 3;
const RULES_MAX: usize = 5;
/// Below this, a retired rule is on another subject, however few lines the project has.
const RETIRED_MIN: f32 = 0.35;
/// A rule's successor is often in quite other words, while a changed fact names its subject again.
const RULE_MIN: f32 = 0.12;
const FACT_MIN: f32 = 0.3;
/// Lower than any cosine.
const NO_VECTOR: f32 = -2.0;

/// The candidates of a quick comparison, in the own project and in the others.
const QUICK_MAX: usize = 12;

/// The candidates from all other projects in a thorough comparison.
const OTHERS_COMPARED_MAX: usize = 32;

/// Which memories a new one is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// Those that the index finds for its vector. The cost does not grow with the project.
    Quick,
    /// All, and those without a vector by their words.
    Thorough,
}

/// What a write is shown.
#[derive(Default)]
pub struct Nearest {
    /// Up to three current memories, or for a rule five, and then a retired rule if it is as near.
    pub memories: Vec<Memory>,
    /// Whether a vector was missing, so that keywords were compared instead.
    pub is_by_keywords: bool,
}

/// What memories are compared with.
struct Probe<'a> {
    text: &'a str,
    vectors: Vec<&'a Vector>,
    is_rule: bool,
    floor: f32,
    effort: Effort,
}

/// The memories of its project and of the whole team that are nearest to one that was just written.
///
/// The other open projects in the index count too, if the memory is in an open one.
/// Marketing may store a new price whose old one is a note of Sales. The writer of a private note is shown no such line, because
/// replacing that would publish their text.
pub fn nearest_to(
    source: Source<'_>,
    request: &Request,
    written: &Memory,
    vector: Option<&Vector>,
    except: &[MemoryId],
    effort: Effort,
) -> Nearest {
    let settings = source.rows.project_settings();
    let own = request.scope.project_key();
    let mut others = Vec::new();
    if is_open(&settings, &own) {
        let keys = source.index.read().project_keys();
        others.extend(keys.into_iter().filter(|key| *key != own && is_open(&settings, key)));
    }
    nearest(source, request, &Probe::of(written, vector, effort), except, others)
}

fn is_open(settings: &Projects, key: &str) -> bool {
    is_shared_name(key)
        && settings.list().admits(key)
        && settings.access(key) == Access::Open
        && !settings.is_finished(key)
}

impl<'a> Probe<'a> {
    fn of(written: &'a Memory, vector: Option<&'a Vector>, effort: Effort) -> Self {
        let is_rule = written.attributes.is_binding(written.kind);
        Self {
            text: &written.content,
            vectors: Vec::from_iter(vector),
            is_rule,
            floor: if is_rule { RULE_MIN } else { FACT_MIN },
            effort,
        }
    }

    /// The memories that pass a filter, and that the new one may replace.
    fn candidates(&self, source: Source<'_>, request: &Request, filter: Filter) -> Vec<Candidate> {
        let is_wanted = |summary: &Summary| self.may_replace(summary, request);
        let (Effort::Quick, [vector]) = (self.effort, self.vectors.as_slice()) else {
            return select(source.rows, source.index, &filter, &is_wanted);
        };
        let filter = Filter {
            items: Items::Memories,
            ..filter
        };
        let vector_of = |item| source.rows.vector(item);
        let near = source
            .index
            .read()
            .nearest_stored(self.text, vector, &filter, QUICK_MAX, &vector_of);
        let mut found = Vec::new();
        for (item, cosine) in near {
            if let Item::Memory(id) = item
                && cosine >= self.floor
                && let Some(memory) = source.rows.memory(id)
            {
                found.push(Candidate::of(source.rows, &memory));
            }
        }
        found.retain(|candidate| is_wanted(&candidate.summary));
        found
    }

    fn may_replace(&self, summary: &Summary, request: &Request) -> bool {
        match summary.class_at(request.now) {
            // Superseding a section would end all else that it says.
            Class::Suggested | Class::Document => false,
            Class::Demoted => !self.is_rule,
            Class::Said => !self.is_rule && !summary.is(Kind::Entity) && !summary.is(Kind::Question),
            _ => !self.is_rule || summary.weight > 0,
        }
    }
}

/// The five retired rules of the project or the whole team that are nearest to any of `vectors`.
pub fn nearest_retired(source: Source<'_>, request: &Request, vectors: &[&Vector]) -> Vec<Memory> {
    let probe = Probe {
        text: "",
        vectors: vectors.to_vec(),
        is_rule: true,
        floor: RETIRED_MIN,
        effort: Effort::Thorough,
    };
    let found = retired(source, request, &probe, RETIRED_MIN).into_iter();
    found.filter_map(|id| source.rows.memory(id)).take(RULES_MAX).collect()
}

fn nearest(
    source: Source<'_>,
    request: &Request,
    probe: &Probe<'_>,
    except: &[MemoryId],
    other_projects: Vec<String>,
) -> Nearest {
    let mut all = probe.candidates(source, request, replaceable(request));
    let own = BTreeSet::from_iter(all.iter().map(|line| line.id));
    if !other_projects.is_empty() {
        let filter = Filter {
            tenant_wide: false,
            projects: Some(other_projects),
            ..Filter::current(request.now)
        };
        all.extend(match (probe.effort, probe.vectors.as_slice()) {
            (Effort::Thorough, [vector]) => {
                let is_wanted = |summary: &Summary| probe.may_replace(summary, request);
                select_nearest(
                    source.rows,
                    source.index,
                    &filter,
                    &is_wanted,
                    (vector, OTHERS_COMPARED_MAX),
                )
            } // Without a vector, comparing every project's notes by their words would cost more than many searches.
            (Effort::Thorough, _) if source.index.read().is_combined() => Vec::new(),
            _ => probe.candidates(source, request, filter),
        });
    }
    all.retain(|line| !except.contains(&line.id) && !has_wider_copy(source, line));
    let (mut scored, is_by_keywords) = by_similarity(source, &all, probe);
    let lines_max = if probe.is_rule { RULES_MAX } else { NOTES_MAX };
    scored.retain(|(score, line)| own.contains(&line.id) || *score >= FACT_MIN);
    // A rule that a user only said binds as well. Any other remark is shown only where no note is near.
    if !probe.is_rule && scored.iter().any(|(_, line)| !line.summary.is_from_chat()) {
        scored.retain(|(_, line)| !line.summary.is_from_chat());
    }
    let mut memories: Vec<Memory> = Vec::new();
    let mut floor = RETIRED_MIN;
    for (score, candidate) in scored {
        // Two clauses of one sentence are one line.
        if let Some(line) = read_line(source, request, candidate)
            && memories
                .iter()
                .all(|known| known.content != line.content || known.scope.project != line.scope.project)
        {
            memories.push(line);
        }
        if memories.len() == lines_max {
            floor = floor.max(score);
            break;
        }
    }
    if probe.is_rule {
        let rule = retired(source, request, probe, floor)
            .into_iter()
            .find(|id| !except.contains(id));
        memories.extend(rule.and_then(|id| source.rows.memory(id)));
    }
    Nearest {
        memories,
        is_by_keywords,
    }
}

/// The project's own memories, and for anybody but an end user, those of every project.
fn replaceable(request: &Request) -> Filter {
    let project = request.scope.project_key();
    Filter {
        tenant_wide: !is_end_user(&project),
        projects: Some(vec![project]),
        ..Filter::current(request.now)
    }
}

fn retired(source: Source<'_>, request: &Request, probe: &Probe<'_>, floor: f32) -> Vec<MemoryId> {
    let is_rule = |summary: &Summary| summary.is_binding() && summary.class() != Class::Suggested;
    // It may have been stated again, or moved to every repository.
    let current = candidates(source, request, &is_rule);
    let current: BTreeSet<u64> = current.iter().map(|rule| rule.summary.wording).collect();
    let mut filter = replaceable(request);
    filter.state = StateFilter::At {
        at: request.now,
        closed: true,
        scheduled: false,
    };
    let mut all = select(source.rows, source.index, &filter, &|summary| {
        summary.has_ended(request.now) && is_rule(summary) && !current.contains(&summary.wording)
    });
    all.retain(|rule| !has_wider_copy(source, rule));
    let (mut found, _) = by_similarity(source, &all, probe);
    found.retain(|(score, _)| *score >= floor);
    found.into_iter().map(|(_, rule)| rule.id).collect()
}

/// Those that reach the probe's floor, nearest first, and whether keywords had to stand in for a vector.
fn by_similarity<'a>(source: Source<'_>, all: &'a [Candidate], probe: &Probe<'_>) -> (Vec<(f32, &'a Candidate)>, bool) {
    let lines = ranked(all, &|summary| Some((summary.weight, summary.said_at)));
    let mut scored: Vec<(f32, MemoryId)> = lines.iter().map(|line| (NO_VECTOR, line.id)).collect();
    if source.index.read().is_external() {
        // With Qdrant, only the rows have the vectors here.
        for (score, id) in &mut scored {
            if let Some(stored) = source.rows.vector(Item::Memory(*id)) {
                *score = probe
                    .vectors
                    .iter()
                    .map(|vector| cosine(&stored, vector))
                    .fold(NO_VECTOR, f32::max);
            }
        }
    } else {
        for vector in &probe.vectors {
            source.index.read().raise_to_cosines(vector, &mut scored);
        }
    }
    let mut is_by_keywords = false;
    let mut shares = None;
    for (score, id) in scored.iter_mut().filter(|(score, _)| *score <= NO_VECTOR) {
        // A text that the model cannot read never gets a vector, which is no reason to warn every later writer.
        is_by_keywords = is_by_keywords || probe.vectors.is_empty() || source.rows.awaits_vector(Item::Memory(*id));
        let shares = shares.get_or_insert_with(|| source.index.read().keyword_shares(probe.text));
        // The root brings a share to about the scale of a cosine.
        *score = shares.get(id).map_or(0.0, |share| share.sqrt());
    }
    let mut found = Vec::from_iter(scored.into_iter().map(|(score, _)| score).zip(lines));
    found.retain(|(score, _)| *score >= probe.floor);
    found.order_by(|a, b| b.0.total_cmp(&a.0));
    (found, is_by_keywords)
}
