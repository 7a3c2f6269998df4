//! What a memory has beside its text: the caller's tags, the product's attributes, and the facts of its line.
//!
//! A pinned rule for one folder has the tags `["billing"]` and the attributes `Category(Rule)`, `Pinned` and `Folder("api")`. The log,
//! the rows and peers carry the three fields as one sorted list of strings, the stored list:
//! `["\0folder=api", "billing", "constraint", "pinned"]`. This module converts between the two forms. Read the fields, and use the
//! stored list only in a codec, for a command, or where a released format has fixed a rule on the list.

use super::facts::{Fact, Facts};
use super::{Attribute, MemoryAttributes, extension, tags};

/// The three fields by themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Annotations {
    pub tags: Vec<String>,
    pub attributes: MemoryAttributes,
    pub facts: Facts,
}

/// One element of a stored list.
enum Entry {
    Tag(String),
    Attribute(Attribute),
    Fact(Fact),
}

impl Entry {
    fn parse(stored: String) -> Self {
        if let Some(fact) = Fact::parse(&stored) {
            return Self::Fact(fact);
        }
        if let Some(tag) = tags::unescaped(&stored) {
            return Self::Tag(tag.to_owned());
        }
        match Attribute::parse(&stored) {
            Some(attribute) => Self::Attribute(attribute),
            None => Self::Tag(stored),
        }
    }

    const fn attribute(&self) -> Option<&Attribute> {
        match self {
            Self::Attribute(attribute) => Some(attribute),
            Self::Tag(_) | Self::Fact(_) => None,
        }
    }

    fn has_text(&self) -> bool {
        match self {
            Self::Tag(_) => true,
            Self::Attribute(attribute) => attribute.text().is_some(),
            Self::Fact(fact) => fact.text().is_some(),
        }
    }
}

/// Whether an element of a stored list holds only an ID, a time or a digest. Redaction and an erasure by text pass over those,
/// as over an author.
pub fn is_bookkeeping(stored: &str) -> bool {
    !Entry::parse(stored.to_owned()).has_text()
}

impl Annotations {
    /// Decodes a stored list.
    pub fn from_stored(stored: Vec<String>) -> Self {
        let mut all = Self::default();
        // The codecs sort a list that has an entry.
        let has_entry = extension::is_in(&stored);
        let keeps_order = !has_entry && !stored.is_sorted_by(|a, b| a < b);
        let mut order = Vec::new();
        for one in stored {
            let entry = Entry::parse(one);
            if keeps_order {
                order.push(entry.attribute().cloned());
            }
            match entry {
                Entry::Tag(tag) => all.tags.push(tag),
                Entry::Attribute(attribute) => all.attributes.insert(attribute),
                Entry::Fact(fact) => all.facts.insert(fact),
            }
        }
        if order.iter().any(Option::is_some) {
            all.attributes.order = order;
        }
        // An escaped tag stands first in the list, and equal memories must have equal fields.
        if has_entry {
            all.tags.sort();
        }
        all
    }
}

/// A memory, a version of one, or a record for a peer.
pub trait Annotated {
    /// The tags, the attributes and the facts.
    fn annotations(&self) -> (&[String], &MemoryAttributes, &Facts);

    fn annotations_mut(&mut self) -> (&mut Vec<String>, &mut MemoryAttributes, &mut Facts);

    /// The length of the stored list, which imports and peers limit.
    fn annotation_count(&self) -> usize {
        let (tags, attributes, facts) = self.annotations();
        attributes.order.len().max(tags.len() + attributes.iter().len()) + facts.iter().len()
    }

    /// Every text that redaction and erasure must search.
    fn annotation_texts(&self) -> Vec<&str> {
        let (tags, attributes, facts) = self.annotations();
        let mut texts = Vec::from_iter(tags.iter().map(String::as_str));
        texts.extend(attributes.iter().filter_map(Attribute::text));
        texts.extend(facts.iter().filter_map(Fact::text));
        texts
    }

    /// Lets `edit` change each of [`Self::annotation_texts`]. `edit` also gets the text's position in the stored list.
    fn edit_annotation_texts(&mut self, edit: &mut dyn FnMut(usize, &mut String)) {
        let mut stored = self.stored_tags();
        for (position, one) in stored.iter_mut().enumerate() {
            if !is_bookkeeping(one) {
                extension::edit_text(one, |text| edit(position, text));
            }
        }
        self.set_stored_tags(stored);
    }

    /// The tags that the API and export files show: the caller's, and words such as `pinned` for some attributes.
    fn visible_tags(&self) -> Vec<String> {
        extension::visible(&self.stored_tags_without_facts())
    }

    /// Encodes the three fields as a stored list.
    fn stored_tags(&self) -> Vec<String> {
        let (tags, attributes, facts) = self.annotations();
        encode(tags, attributes, facts)
    }

    /// The stored list that a command can give a memory. Apply keeps the facts itself.
    fn stored_tags_without_facts(&self) -> Vec<String> {
        let (tags, attributes, _) = self.annotations();
        encode(tags, attributes, &Facts::default())
    }

    /// Replaces the three fields by those of a stored list.
    fn set_stored_tags(&mut self, stored: Vec<String>) {
        let new = Annotations::from_stored(stored);
        let (tags, attributes, facts) = self.annotations_mut();
        *tags = new.tags;
        *attributes = new.attributes;
        *facts = new.facts;
    }
}

fn encode(own: &[String], attributes: &MemoryAttributes, facts: &Facts) -> Vec<String> {
    let mut stored = Vec::from_iter(own.iter().map(|tag| tags::of_caller(tag)));
    let places = attributes.order.iter().filter(|one| one.is_none()).count();
    if !attributes.order.is_empty() && places == own.len() && facts.is_empty() {
        for (at, attribute) in attributes.order.iter().enumerate() {
            if let Some(attribute) = attribute {
                stored.insert(at, attribute.spelling());
            }
        }
        return stored;
    }
    stored.extend(attributes.iter().map(Attribute::spelling));
    stored.extend(facts.iter().map(Fact::spelling));
    // A list of nothing but a caller's tags keeps its order.
    if stored != own {
        stored.sort();
        stored.dedup();
    }
    stored
}

/// Implements [`Annotated`] for a struct with the three fields.
macro_rules! annotated {
    ($type:ty) => {
        const _: () = {
            use $crate::graph::attributes::MemoryAttributes;
            use $crate::graph::attributes::facts::Facts;

            impl $crate::graph::attributes::Annotated for $type {
                fn annotations(&self) -> (&[String], &MemoryAttributes, &Facts) {
                    (&self.tags, &self.attributes, &self.facts)
                }

                fn annotations_mut(&mut self) -> (&mut Vec<String>, &mut MemoryAttributes, &mut Facts) {
                    (&mut self.tags, &mut self.attributes, &mut self.facts)
                }
            }
        };
    };
}
pub(crate) use annotated;

annotated!(Annotations);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::attributes::{Category, Placement};

    fn list(text: &str) -> Vec<String> {
        text.split(' ').map(|one| one.replace('$', "\0")).collect()
    }

    /// Every kind of element, also several values of one key, keys of a later release, and values that nothing can read.
    const ELEMENTS: &str = "$audience=team $audience=later $base_url=x $branch=next $document=a.md $folder=api $folder=web $later=x \
        $line_also_for=01010101-0101-0101-0101-010101010101 $line_continued_in=x $line_dismissed_at=aaaaaaaaaaaaaaab \
        $line_later=x $line_owner=none $line_owner=0123456789abcdef $line_sentence=One $line_sentence=Two $line_shortened=true \
        $line_state=said $line_stated_at=masked $line_wording=aaaaaaaaaaaaaaab $line_writer=gb $local_time=a $origin=imported \
        $origin=later $page_status=old $page_url=x $section=x $source=wiki $tag=billing $tag=hedged $tag=pinned $tag=todo billing \
        choice:redis constraint curated demoted hedged negated observed pinned requirement speaker:ana speaker:user todo zebra";

    #[test]
    fn a_stored_list_is_the_same_after_decoding_and_encoding() {
        let mut all = list(ELEMENTS);
        all.sort();
        assert_eq!(Annotations::from_stored(all.clone()).stored_tags(), all);
        for (at, first) in all.iter().enumerate() {
            for second in &all[at + 1..] {
                let pair = vec![first.clone(), second.clone()];
                let decoded = Annotations::from_stored(pair.clone());
                assert_eq!(decoded.visible_tags(), extension::visible(&pair));
                assert_eq!(decoded.annotation_count(), 2);
                assert_eq!(decoded.stored_tags(), pair);
            }
        }
    }

    #[test]
    fn a_list_that_masking_left_unsorted_keeps_its_order_and_its_doubles() {
        for stored in [
            "b a a",
            "observed [masked]",
            "[masked] [masked] pinned",
            "pinned b pinned choice:a a",
        ] {
            assert_eq!(Annotations::from_stored(list(stored)).stored_tags(), list(stored));
        }
        let mut unpinned = Annotations::from_stored(list("todo pinned b a"));
        unpinned.attributes.remove(&Attribute::Pinned);
        assert_eq!(unpinned.stored_tags(), list("todo b a"));
        unpinned.attributes.keep_from_end_users();
        assert_eq!(unpinned.stored_tags(), list("$audience=team a b todo"));
    }

    #[test]
    fn a_value_that_redaction_emptied_is_kept_and_means_nothing() {
        let stored = list("$branch= $folder= $source=");
        let decoded = Annotations::from_stored(stored.clone());
        let attributes = &decoded.attributes;
        assert_eq!(
            (attributes.branch(), attributes.folders().next(), attributes.source()),
            (None, None, None)
        );
        assert_eq!(MemoryAttributes::from_tags(&stored), MemoryAttributes::default());
        assert_eq!(decoded.stored_tags(), stored);
    }

    #[test]
    fn the_tags_are_only_the_callers() {
        let decoded =
            Annotations::from_stored(list("$folder=api $line_state=said $tag=todo billing constraint pinned"));
        assert_eq!(decoded.tags, ["billing", "todo"]);
        assert!(decoded.attributes.is(Category::Rule) && !decoded.attributes.is(Category::Todo));
        assert_eq!(decoded.attributes.placement(), Placement::Pinned);
        assert_eq!(decoded.facts.iter().len(), 1);
    }

    #[test]
    fn an_edit_reaches_exactly_the_texts_that_a_search_reads() {
        let mut all = Annotations::from_stored(list(ELEMENTS));
        let mut searched = Vec::from_iter(all.annotation_texts().into_iter().map(str::to_owned));
        let mut edited = Vec::new();
        all.edit_annotation_texts(&mut |_, text| edited.push(text.clone()));
        searched.sort();
        edited.sort();
        assert_eq!(searched, edited);
        for text in ["api", "next", "One", "wiki", "masked", "choice:redis"] {
            assert!(searched.iter().any(|one| one == text), "{text}");
        }
        assert!(!searched.iter().any(|one| one == "gb" || one == "aaaaaaaaaaaaaaab"));
    }
}
