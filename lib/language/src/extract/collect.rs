//! From clauses to drafts: classifies, names and dates them, and finds their entities.

use std::borrow::Cow;
use std::collections::BTreeMap;

use waggle_domain::base::kind::{Confidence, Kind, Modality};
use waggle_domain::base::statement::Statement;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Category, Provenance};
use waggle_domain::graph::speaker;

use super::classify::{Class, classify};
use super::dates::dated;
use super::english::is_english;
use super::faults::{faulted, is_rival};
use super::label::label;
use super::links::{Facts, links};
use super::names::{Entity, code, introduced};
use super::own_output::mask_own_output;
use super::parts::parts;
use super::secrets::{is_mark, masks, secrets};
use super::split::{Joint, Piece, pieces};
use super::structure::mask_scaffolding;
use super::{Draft, Extraction, Speaker};
use crate::read::dates::day_of;
use crate::read::term::{Term, terms};
use crate::read::token::tokens;
use crate::read::words::is_content;
use crate::read::{Sentence, StatementInput, first_person, read_sentence, read_statement, retracts_earlier_change};

/// Who speaks, and how drafts are marked.
#[derive(Clone, Copy)]
pub(crate) struct Said<'a> {
    pub(crate) author: &'a str,
    pub(crate) observed_at: Millis,
    pub(crate) origin: &'static str,
    /// Statements that no rule knows become notes: the author gave them as memories.
    pub(crate) keep_all: bool,
    /// Most statements; reading stops when there are more.
    pub(crate) statements_max: usize,
}

impl Said<'_> {
    pub(crate) fn statement(&self, label: &str, content: &str, kind: Kind) -> Statement {
        read_statement(&StatementInput {
            label,
            content,
            kind,
            author: self.author,
            observed_at: self.observed_at,
        })
    }
}

/// What was found so far.
#[derive(Default)]
pub(crate) struct Collected {
    drafts: Vec<Draft>,
    facts: Vec<Facts>,
    entities: Vec<(Draft, Facts)>,
    names: BTreeMap<String, usize>,
    pub(crate) statements: usize,
    pub(crate) redactions: u32,
    /// Whether a clause with a mask is a statement.
    pub(crate) reads_masks: bool,
}

impl Collected {
    /// Adds what a turn says. If it names its speaker, so do its statements.
    pub(crate) fn turn(&mut self, text: &str, role: Speaker, said: Said<'_>) {
        let (name, words) = speaker::split(text);
        let author = &first_person(said.author, name);
        self.message(words, role, Said { author, ..said });
        let offset = text.len() - words.len();
        for draft in &mut self.drafts {
            draft.span = (draft.span.0 + offset, draft.span.1 + offset);
            if draft.kind != Kind::Entity {
                draft.content = speaker::attributed(name, &draft.content);
            }
        }
    }

    /// Adds what one message says.
    pub(crate) fn message(&mut self, text: &str, speaker: Speaker, said: Said<'_>) {
        let hidden = secrets(text);
        self.redactions = self
            .redactions
            .saturating_add(u32::try_from(hidden.len()).unwrap_or(u32::MAX));
        // Text that its author submits as memories is taken as given.
        let mut source = if said.keep_all {
            Cow::Borrowed(text)
        } else {
            Cow::Owned(mask_scaffolding(&mask_own_output(text)))
        };
        let masked = if said.keep_all || self.reads_masks {
            Vec::new()
        } else {
            masks(text)
        };
        // A credential may end with a full stop, so its mask has taken that of the sentence.
        for (_, end) in masked.iter().copied() {
            let starts_sentence = text[end..].trim_start_matches(' ').starts_with(char::is_uppercase);
            if starts_sentence
                && source
                    .get(..end)
                    .is_some_and(|before| before.ends_with(":credentials]"))
            {
                source.to_mut().replace_range(end - 1..end, ".");
            }
        }
        let found = pieces(&source, day_of(said.observed_at));
        // Where the draft of each piece stands.
        let mut places: Vec<Option<usize>> = vec![None; found.len()];
        let promised = promises(&found, speaker);
        for (index, piece) in found.iter().enumerate() {
            let enough = self.statements > said.statements_max;
            // They stand in their order, none inside another.
            let next = hidden.partition_point(|(_, to)| *to <= piece.span.0);
            let secret = hidden.get(next).is_some_and(|(from, _)| *from < piece.span.1)
                || is_mark(text.get(piece.span.0..piece.span.1).unwrap_or_default());
            // "The key is [REDACTED:credentials]" says nothing.
            let next = masked.partition_point(|(_, to)| *to <= piece.span.0);
            let has_mask = masked.get(next).is_some_and(|(from, _)| *from < piece.span.1);
            if enough || secret || has_mask || promised.get(index) == Some(&true) {
                continue;
            }
            let sentence = read_sentence(&piece.terms, piece.asked, said.author, said.observed_at);
            let first_draft = self.drafts.len();
            let place = self.piece(text, piece, &sentence, speaker, said);
            for draft in self.drafts.iter_mut().skip(first_draft) {
                if !draft.statement.ends.is_empty() && is_retracted_later(&source, piece, &found, said.observed_at) {
                    withdraw_ends(&mut draft.statement);
                }
            }
            if let Some(slot) = places.get_mut(index) {
                *slot = place;
            }
            self.names_of(piece, &sentence, place.is_some(), speaker, said);
        }
        for (index, piece) in found.iter().enumerate() {
            if let Joint::HasReason(other) = piece.joint
                && let (Some(Some(source)), Some(Some(target))) = (places.get(index), places.get(other))
            {
                if let Some(facts) = self.facts.get_mut(*source) {
                    facts.reason = Some(*target);
                }
                self.mark_rationale(*target, found.get(index).zip(found.get(other)));
            }
        }
        self.mark_faults();
    }

    /// A reason after "because" is a rationale; one before "so" is a fact of its own.
    fn mark_rationale(&mut self, target: usize, pair: Option<(&Piece, &Piece)>) {
        let after = pair.is_some_and(|(source, reason)| reason.span.0 > source.span.0);
        if let Some(draft) = self.drafts.get_mut(target)
            && after
            && draft.kind == Kind::Fact
        {
            add_tag(&mut draft.tags, "decision-rationale");
        }
    }

    /// A fact that finds fault with a technology beside a decision is its rationale.
    fn mark_faults(&mut self) {
        let decided: Vec<(usize, Vec<String>)> = self
            .drafts
            .iter()
            .zip(&self.facts)
            .filter(|(d, _)| d.kind == Kind::Decision)
            .map(|(d, f)| (f.sentence, d.tags.clone()))
            .collect();
        for (draft, facts) in self.drafts.iter_mut().zip(&self.facts) {
            let beside = decided.iter().any(|(sentence, tags)| {
                sentence.abs_diff(facts.sentence) == 1
                    && faulted(draft.kind, &facts.terms)
                        .iter()
                        .any(|name| is_rival(tags, name))
            });
            if beside {
                add_tag(&mut draft.tags, "decision-rationale");
            }
        }
    }

    fn piece(
        &mut self,
        text: &str,
        piece: &Piece,
        sentence: &Sentence,
        speaker: Speaker,
        said: Said<'_>,
    ) -> Option<usize> {
        let class = classify(piece, sentence, speaker).or_else(|| fallback(piece, sentence, said))?;
        let parts = parts(text, piece, sentence, &class);
        let mut first = None;
        for part in parts {
            self.statements += 1;
            // A part of a list of choices is read again: it has its own slot.
            let own_terms;
            let own_sentence;
            let (terms, sentence) = if part.own {
                own_terms = terms(&part.content, &tokens(&part.content), day_of(said.observed_at));
                own_sentence = read_sentence(&own_terms, piece.asked, said.author, said.observed_at);
                (own_terms.as_slice(), &own_sentence)
            } else {
                (piece.terms.as_slice(), sentence)
            };
            let class = if part.own {
                classify_part(piece, terms, sentence, speaker).unwrap_or_else(|| class.clone())
            } else {
                class.clone()
            };
            let label = label(class.kind, sentence, &part.content);
            let statement = said.statement(&label, &part.content, class.kind);
            let when = dated(
                terms,
                sentence,
                class.tags.iter().any(|t| t == Category::Todo.tag()),
                said.observed_at,
            );
            let mut statement = statement;
            if speaker == Speaker::Assistant {
                withdraw_ends(&mut statement);
            }
            let mut tags = class.tags;
            add_tag(&mut tags, said.origin);
            add_tag(&mut tags, speaker_tag(speaker));
            tags.sort();
            tags.dedup();
            tags.retain(|t| t.len() <= 64);
            tags.truncate(32);
            first = first.or(Some(self.drafts.len()));
            self.drafts.push(Draft {
                label,
                content: part.content,
                kind: class.kind,
                tags,
                confidence: class.confidence,
                span: part.span,
                valid_from: when.valid_from,
                valid_to: when.valid_to,
                due: when.due,
                statement,
            });
            self.facts.push(Facts {
                terms: terms.to_vec(),
                clause: sentence.clause.clone(),
                reason: None,
                sentence: piece.sentence,
                entity: false,
            });
        }
        first
    }

    /// Paths and identifiers of every English clause, people and teams of clauses that made a memory.
    fn names_of(&mut self, piece: &Piece, sentence: &Sentence, kept: bool, speaker: Speaker, said: Said<'_>) {
        if !is_english(&piece.terms) {
            return;
        }
        let mut found = code(&piece.terms);
        // "We use BigBlueButton" names a product, however it is written.
        let options = sentence.choice.iter().flat_map(|c| {
            let chosen = c.chosen.iter().map(|chosen| &chosen.named);
            chosen.chain(&c.previous).chain(&c.rejected)
        });
        let options: Vec<&str> = options.map(|named| named.shown.as_str()).collect();
        found.retain(|entity| entity.path || !options.contains(&entity.name.as_str()));
        if kept && let Some(clause) = &sentence.clause {
            found.extend(introduced(&piece.terms, clause));
        }
        for Entity { name, span, path } in found {
            let key = name.to_lowercase();
            if is_mark(&name) || self.names.contains_key(&key) || self.entities.len() >= said.statements_max {
                continue;
            }
            self.names.insert(key, self.entities.len());
            let mut tags = vec![said.origin.to_owned(), speaker_tag(speaker).to_owned()];
            if path {
                tags.push("code-path".to_owned());
            }
            tags.sort();
            let draft = Draft {
                label: name.clone(),
                content: name.clone(),
                kind: Kind::Entity,
                tags,
                confidence: Confidence::Inferred,
                span,
                valid_from: None,
                valid_to: None,
                due: None,
                statement: said.statement(&name, &name, Kind::Entity),
            };
            let facts = Facts {
                sentence: piece.sentence,
                entity: true,
                ..Facts::default()
            };
            self.entities.push((draft, facts));
        }
    }

    /// Keeps at most `max` drafts, statements before entities.
    pub(crate) fn truncate(&mut self, max: usize) {
        self.drafts.truncate(max);
        self.facts.truncate(max);
        self.entities.truncate(max.saturating_sub(self.drafts.len()));
    }

    /// The drafts in the order of statements, then entities, with their links.
    pub(crate) fn finish(self) -> Extraction {
        let Self {
            mut drafts,
            mut facts,
            entities,
            redactions,
            ..
        } = self;
        for (draft, fact) in entities {
            drafts.push(draft);
            facts.push(fact);
        }
        let links = links(&drafts, &facts);
        Extraction {
            drafts,
            links,
            redactions,
            over_limit: false,
        }
    }
}

fn add_tag(tags: &mut Vec<String>, tag: &str) {
    if !tags.iter().any(|t| t == tag) {
        tags.push(tag.to_owned());
        tags.sort();
    }
}

fn speaker_tag(speaker: Speaker) -> &'static str {
    match speaker {
        Speaker::User => Provenance::User.tag(),
        Speaker::Assistant => Provenance::Assistant.tag(),
    }
}

/// Which pieces stand in a sentence that an assistant promises to remember: dropped whole.
fn promises(found: &[Piece], speaker: Speaker) -> Vec<bool> {
    let promised: Vec<usize> = found
        .iter()
        .filter(|p| speaker == Speaker::Assistant && super::english::is_promise(&p.terms))
        .map(|p| p.sentence)
        .collect();
    found.iter().map(|p| promised.contains(&p.sentence)).collect()
}

/// Whether the rest of the piece's sentence, or the next sentence, takes its change back.
fn is_retracted_later(text: &str, piece: &Piece, found: &[Piece], observed_at: Millis) -> bool {
    let end = found
        .iter()
        .find(|later| later.sentence > piece.sentence + 1)
        .map_or(text.len(), |later| later.span.0);
    let following = text.get(piece.span.1..end).unwrap_or_default();
    retracts_earlier_change(&terms(following, &tokens(following), day_of(observed_at)))
}

/// Turns stated ends into open updates: neither the assistant nor a retracted change closes anything.
fn withdraw_ends(statement: &mut Statement) {
    if !statement.ends.is_empty() {
        for claim in &mut statement.claims {
            claim.change = true;
        }
        statement.ends.clear();
    }
}

/// A statement given as a memory that no rule knows.
fn fallback(piece: &Piece, sentence: &Sentence, said: Said<'_>) -> Option<Class> {
    let content = piece
        .terms
        .iter()
        .filter(|t| !t.is_mark() && is_content(&t.lower))
        .count();
    let known = sentence.clause.is_some() || piece.bullet;
    let fits =
        said.keep_all && known && content >= 2 && sentence.modality != Modality::Question && is_english(&piece.terms);
    fits.then(|| Class {
        kind: Kind::Note,
        tags: Vec::new(),
        confidence: Confidence::Inferred,
    })
}

fn classify_part(piece: &Piece, terms: &[Term], sentence: &Sentence, speaker: Speaker) -> Option<Class> {
    classify(
        &Piece {
            terms: terms.to_vec(),
            ..piece.clone()
        },
        sentence,
        speaker,
    )
}
