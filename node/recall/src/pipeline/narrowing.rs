//! Limits a search to a conversation, a folder or a page, and to one writer.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use unicode_normalization::UnicodeNormalization as _;
use waggle_domain::base::id::{Item, Principal};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::name_key;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::change::ChangeKind;

use super::Source;
use super::empty::Empty;
use super::request::{Context, Request};
use crate::index::{Categories, Filter, Items, Origin, StateFilter};

/// The index does not know who stored a turn, so this many of the latest are read.
const TURNS_READ_MAX: usize = 10_000;
/// Nor who edited a note, so this many of the latest changes are read.
const CHANGES_READ_MAX: u64 = 10_000;
/// The names that a reply offers.
const NAMES_MAX: usize = 30;
const NAME_CHARS_MAX: usize = 80;

/// A person or a service under all of their credentials, or else an agent or a speaker of that name.
#[derive(Clone, Debug, Default)]
pub struct Writer {
    pub authors: BTreeSet<Principal>,
    /// Empty for a caller whose key belongs to nobody.
    pub name: String,
}

/// What a search is limited to.
#[derive(Clone, Debug, Default)]
pub struct Narrowing {
    pub(super) items: HashSet<Item>,
    pub(super) writer: Option<Writer>,
    pub(super) has_place: bool,
    /// Each of the items has a phrase that the query quotes.
    pub is_exact: bool,
    /// Set if nothing has the place's name.
    pub(super) unknown_place: Option<Empty>,
    /// Earlier turns were not compared with the writer.
    pub is_cut: bool,
}

impl Narrowing {
    /// `None` without a place and a writer.
    pub fn of(source: Source<'_>, request: &Request, place: &str, writer: Option<Writer>) -> Option<Self> {
        let has_place = !place.trim().is_empty();
        if !has_place && writer.is_none() {
            return None;
        }
        let cx = Context::new(source, request);
        // The search also looks outside its period, and at what has ended in order to explain an empty result.
        let filter = Filter {
            period: None,
            bounds: None,
            state: StateFilter::At {
                at: request.now,
                closed: true,
                scheduled: true,
            },
            ..cx.filter.clone()
        };
        let mut narrowing = Self {
            has_place,
            ..Self::default()
        };
        let mut wanted = None;
        if has_place {
            // A place exists also if it has nothing of the wanted kind.
            let of_any_kind = Filter {
                items: Items::Both,
                kinds: Vec::new(),
                categories: Categories::default(),
                tags: Vec::new(),
                condition: None,
                ..filter.clone()
            };
            let places = Places::of(&cx, &of_any_kind);
            let names = places.matching(place);
            narrowing.unknown_place = names.is_empty().then(|| places.offer(place));
            wanted = Some(names);
        }
        let name = writer.as_ref().map(|writer| name_key(&writer.name)).unwrap_or_default();
        let authors = HashSet::<&str>::from_iter(
            writer
                .iter()
                .flat_map(|writer| &writer.authors)
                .map(|author| author.0.as_str()),
        );
        let edited = edited_by(&cx, &authors);
        let mut speakers = HashMap::new();
        let mut turns = Vec::new();
        source
            .index
            .read()
            .visit_origins(&filter, cx.rows.permissions(), |origin| {
                if wanted.as_ref().is_some_and(|names| !names.contains(place_of(&origin))) {
                    return;
                }
                if !origin.speaker.is_empty() && !speakers.contains_key(origin.speaker) {
                    speakers.insert(
                        origin.speaker.to_owned(),
                        !name.is_empty() && words(&name).is_subset(&words(origin.speaker)),
                    );
                }
                let is_named =
                    (!name.is_empty() && origin.agent_key == name) || speakers.get(origin.speaker) == Some(&true);
                let is_theirs = authors.contains(origin.author) || edited.contains(&origin.item);
                match origin.item {
                    _ if writer.is_none() || is_named || is_theirs => _ = narrowing.items.insert(origin.item),
                    Item::Turn(id) if !authors.is_empty() => {
                        turns.push((Reverse(origin.at), id, !origin.speaker.is_empty()));
                    }
                    _ => {}
                }
            });
        turns.sort_unstable();
        let period_start = request.period().map_or(i64::MIN, |(from, _)| from.0);
        narrowing.is_cut = turns
            .get(TURNS_READ_MAX)
            .is_some_and(|(Reverse(at), ..)| *at >= period_start);
        for (_, id, has_speaker) in turns.into_iter().take(TURNS_READ_MAX) {
            // Whoever imported a channel has not written its speakers' words. Elsewhere, a word before a colon need not be a name.
            if has_speaker && super::is_in_group(&source.index.read(), id) {
                continue;
            }
            // A peer names its own authors, who may be spelled like this site's.
            if let Some(turn) = cx
                .rows
                .turn_row(id)
                .filter(|turn| authors.contains(turn.author.0.as_str()))
                && cx.rows.origin_site(RecordKey::Turn(id), &turn.author).is_none()
            {
                narrowing.items.insert(Item::Turn(id));
            }
        }
        narrowing.writer = writer;
        Some(narrowing)
    }

    /// Why the search has found nothing, if that is because of its limits.
    pub(super) fn explain(&self) -> Option<Empty> {
        let hint = "nothing that you can read here is by that writer; give a name as the lines show it, or me. For \
                    somebody whom a document only quotes, put the name into the query";
        let no_writer = self.items.is_empty().then(|| Empty {
            reason: "scope_unknown",
            hint: hint.to_owned(),
        });
        self.unknown_place.clone().or(no_writer)
    }
}

/// The index knows only a note's first writer, but its line names whoever reworded it last.
fn edited_by(cx: &Context<'_>, authors: &HashSet<&str>) -> HashSet<Item> {
    let mut edited = HashSet::new();
    if authors.is_empty() {
        return edited;
    }
    for (_, change) in cx.rows.latest_changes(CHANGES_READ_MAX) {
        if change.kind == ChangeKind::Updated
            && authors.contains(change.author.0.as_str())
            && let Some(memory) = cx.memory(change.memory)
            && cx.rows.editor_of(&memory).as_ref() == Some(&change.author)
        {
            edited.insert(Item::Memory(change.memory));
        }
    }
    edited
}

fn place_of<'a>(origin: &Origin<'a>) -> &'a str {
    if origin.page.is_empty() {
        origin.session
    } else {
        origin.page
    }
}

/// Without accents, as people's names are looked up.
fn words(name: &str) -> BTreeSet<String> {
    let plain = String::from_iter(name.nfd().filter(|one| !('\u{300}'..='\u{36f}').contains(one)).nfc());
    let pieces = plain.split(|c: char| !c.is_alphanumeric());
    pieces.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

#[derive(Default)]
struct Place {
    items: usize,
    is_page: bool,
    /// One of its speakers, and whether it has another.
    speaker: String,
    is_group: bool,
}

/// The conversations and pages that the caller may read, by name.
struct Places(BTreeMap<String, Place>);

impl Places {
    fn of(cx: &Context<'_>, filter: &Filter) -> Self {
        let mut all = BTreeMap::<String, Place>::new();
        cx.source
            .index
            .read()
            .visit_origins(filter, cx.rows.permissions(), |origin| {
                let name = place_of(&origin);
                if !name.is_empty() && !all.contains_key(name) {
                    all.insert(name.to_owned(), Place::default());
                }
                let Some(place) = all.get_mut(name) else { return };
                place.items += 1;
                place.is_page |= !origin.page.is_empty();
                if place.speaker.is_empty() {
                    origin.speaker.clone_into(&mut place.speaker);
                }
                place.is_group |= !origin.speaker.is_empty() && origin.speaker != place.speaker;
            });
        Self(all)
    }

    /// Those with exactly this name, or inside a folder of it. Otherwise those whose name has all of its words.
    fn matching(&self, given: &str) -> HashSet<String> {
        let given = name_key(given.trim().trim_start_matches('#'));
        let is_folder = given.ends_with('/');
        let is_exact = |name: &&String| {
            let name = name_key(name);
            name == given || (is_folder && name.starts_with(&given))
        };
        let exact = HashSet::from_iter(self.0.keys().filter(is_exact).cloned());
        let wanted = words(&given);
        if !exact.is_empty() || wanted.is_empty() {
            return exact;
        }
        self.0
            .keys()
            .filter(|name| shared_words(name, &wanted) == wanted.len())
            .cloned()
            .collect()
    }

    /// The nearest names first, and then the largest. A chat's name is a random ID, and a folder stands for its pages.
    fn offer(&self, given: &str) -> Empty {
        let wanted = words(given);
        let mut sizes = BTreeMap::<&str, usize>::new();
        for (name, place) in self.0.iter().filter(|(_, place)| place.is_page || place.is_group) {
            let folder = name
                .find('/')
                .filter(|_| place.is_page && shared_words(name, &wanted) == 0);
            *sizes
                .entry(folder.and_then(|end| name.get(..=end)).unwrap_or(name))
                .or_default() += place.items;
        }
        let mut names = Vec::from_iter(sizes);
        names.order_by_cached_key(|(name, size)| Reverse((shared_words(name, &wanted), *size)));
        let shown = names
            .iter()
            .take(NAMES_MAX)
            .map(|(name, _)| format!("{:?}", String::from_iter(name.chars().take(NAME_CHARS_MAX))));
        let mut hint = "no conversation, folder or page here has that name".to_owned();
        if !names.is_empty() {
            hint += &format!("; `in` takes {}", Vec::from_iter(shown).join(", "));
        }
        if names.len() > NAMES_MAX {
            hint += &format!(" and {} more", names.len() - NAMES_MAX);
        }
        Empty {
            reason: "scope_unknown",
            hint,
        }
    }
}

/// Some scripts have no spaces, so their words count anywhere in a name.
fn shared_words(name: &str, wanted: &BTreeSet<String>) -> usize {
    let own = words(name);
    let is_there = |word: &&String| {
        own.contains(*word) || (word.contains(waggle_language::text::is_unspaced) && name.contains(*word))
    };
    wanted.iter().filter(is_there).count()
}
