//! Dismissing an extracted memory never confirms it, whoever is erased afterwards.

use waggle_domain::governance::erasure::record::Name;
use waggle_domain::graph::attributes::{Annotated, Provenance};
use waggle_domain::query::erasure::search::{Found, Search};
use waggle_domain::state::command::UpdateMemory;
use waggle_domain::state::tables::{Key, Row, Tables as _, TenantKey};

use super::*;

fn with_suggestion(format: FormatVersion) -> Shard {
    let mut shard = Shard::new();
    shard.run(ShardCommand::ActivateFormat(format).into());
    shard.say(1, "s", "never anchor here", "never anchor here");
    let mut row = shard.rows().memory(memory(1)).expect("a stored memory");
    row.confidence = Confidence::Weak;
    row.set_stored_tags(vec![Provenance::Extracted.tag().to_owned()]);
    shard.model.put(
        Key::Tenant(shard.tenant.clone(), TenantKey::Memory(row.id)),
        Row::Memory(Box::new(row)),
    );
    shard.now = shard.now.plus(Millis::DAY);
    shard
}

impl Shard {
    fn set_end(&mut self, author: &str, valid_to: Option<Millis>) {
        (self.author, self.now) = (Principal(author.to_owned()), self.now.plus(Millis::SECOND));
        let update = UpdateMemory {
            tenant: self.tenant.clone(),
            id: memory(1),
            expected_version: None,
            based_on_version: 0,
            label: None,
            content: None,
            tags: None,
            valid_from: None,
            valid_to,
            metadata: None,
            statement: None,
            rules_version: RULES_VERSION,
            vector: None,
            note: format!("the reason of {author}"),
        };
        let outcome = self.run(TenantCommand::UpdateMemory(Box::new(update)).into());
        assert!(matches!(outcome, Outcome::Updated { .. }), "{outcome:?}");
    }

    fn find_author(&self, author: &str) -> Found {
        let search = Search::Names([Name::Author(author.to_owned())].into());
        let (mut found, mut cursor) = (Found::default(), Cursor::parse(""));
        while let Some(at) = cursor {
            cursor = search.scan_page(self.rows(), at, &mut found);
        }
        found
    }

    fn erase_author(&mut self, author: &str) {
        let found = self.find_author(author);
        self.author = Principal("key:a".to_owned());
        self.step(Step::Remove(found.targets));
        assert!(!format!("{:?}", self.rows().versions(memory(1), usize::MAX)).contains(author));
    }

    /// Its confidence, and whether it is dismissed.
    fn standing(&self) -> (Confidence, bool) {
        let row = self.rows().memory(memory(1)).expect("a stored memory");
        (row.confidence, self.rows().was_dismissed(&row))
    }
}

#[test]
fn erasing_who_undid_or_made_a_dismissal_takes_back_only_their_step() {
    let mut shard = with_suggestion(FormatVersion::SIXTH);
    shard.set_end("key:b", Some(shard.now));
    assert_eq!(shard.standing(), (Confidence::Weak, true));
    shard.set_end("key:c", Some(UpdateMemory::NO_END));
    assert_eq!(shard.standing(), (Confidence::Weak, false));
    shard.erase_author("key:c");
    assert_eq!(shard.standing(), (Confidence::Weak, true));
    shard.erase_author("key:b");
    assert_eq!(shard.standing(), (Confidence::Weak, false));
}

#[test]
fn a_dismissal_is_listed_for_review_after_the_memory_has_become_a_note() {
    let mut shard = with_suggestion(FormatVersion::SIXTH);
    shard.set_end("key:b", Some(shard.now));
    let mut row = shard.rows().memory(memory(1)).expect("a stored memory");
    assert_eq!(row.evidence_count, 1);
    row.attributes = row.attributes.with(Provenance::Curated);
    shard.model.put(
        Key::Tenant(shard.tenant.clone(), TenantKey::Memory(row.id)),
        Row::Memory(Box::new(row)),
    );
    assert_eq!(shard.find_author("key:b").review, [memory(1)].into());
}

#[test]
fn a_confirmation_outlasts_its_evidence_and_a_retirement() {
    let mut shard = with_suggestion(FormatVersion::SIXTH);
    shard.set_end("key:b", None);
    shard.erase_author("key:b");
    shard.set_end("key:c", Some(shard.now));
    shard.set_end("key:c", Some(UpdateMemory::NO_END));
    assert_eq!(shard.standing(), (Confidence::Explicit, false));
}

#[test]
fn an_end_in_the_future_or_before_format_6_confirms() {
    for (format, days) in [(FormatVersion::SIXTH, 30), (FormatVersion::FIFTH, 0)] {
        let mut shard = with_suggestion(format);
        shard.set_end("key:b", Some(shard.now.plus(days * Millis::DAY)));
        assert_eq!(shard.standing(), (Confidence::Explicit, false));
    }
}
