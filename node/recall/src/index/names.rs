//! Names that columns hold as numbers, and by which words speakers are known.

use std::collections::HashMap;

use waggle_language::text::{self, Context, Limits};

use super::interner::Interner;

/// Names that columns hold as numbers.
pub(super) struct Names {
    pub(super) namespaces: Interner,
    pub(super) projects: Interner,
    pub(super) sessions: Interner,
    pub(super) agents: Interner,
    pub(super) speakers: Interner,
    pub(super) authors: Interner,
    pub(super) tags: Interner,
}

impl Names {
    pub(super) fn new() -> Self {
        Self {
            namespaces: Interner::new(),
            projects: Interner::new(),
            sessions: Interner::new(),
            agents: Interner::new(),
            speakers: Interner::new(),
            authors: Interner::new(),
            tags: Interner::new(),
        }
    }

    pub(super) fn all(&self) -> [&Interner; 7] {
        [
            &self.namespaces,
            &self.projects,
            &self.sessions,
            &self.agents,
            &self.speakers,
            &self.authors,
            &self.tags,
        ]
    }

    pub(super) fn resident_bytes(&self) -> usize {
        self.all().iter().map(|names| names.resident_bytes()).sum()
    }
}

/// By which words the speakers are known.
#[derive(Default)]
pub(super) struct Speakers {
    by_word: HashMap<String, Vec<u32>>,
    /// Living documents of each speaker.
    counts: Vec<u32>,
}

impl Speakers {
    pub(super) fn add(&mut self, speaker: u32, name: &str) {
        if speaker == 0 {
            return;
        }
        let at = speaker as usize;
        if self.counts.len() <= at {
            self.counts.resize(at + 1, 0);
        }
        self.counts[at] += 1;
        if self.counts[at] == 1 {
            text::analyze(name, &Context::query(), &Limits::QUERY, &mut |term, form| {
                if form.is_word() && term.len() > 1 {
                    let known = self.by_word.entry(term.to_owned()).or_default();
                    if !known.contains(&speaker) {
                        known.push(speaker);
                    }
                }
            });
        }
    }

    pub(super) fn remove(&mut self, speaker: u32) {
        if let Some(count) = self.counts.get_mut(speaker as usize) {
            *count = count.saturating_sub(1);
        }
    }

    /// The speakers whom a term names.
    pub(super) fn named(&self, term: &str) -> impl Iterator<Item = u32> {
        let speakers = self.by_word.get(term).into_iter().flatten().copied();
        speakers.filter(|speaker| self.counts.get(*speaker as usize).is_some_and(|count| *count > 0))
    }
}
