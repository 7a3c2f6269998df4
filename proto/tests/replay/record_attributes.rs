// `record.sh` adds this to `record_histories.rs` from format 6 on. It records what apply does with attributes and dismissals.

use waggle_domain::base::kind::Confidence;
use waggle_domain::state::command::{Canonicalize, UpdateMemory};

/// Each bit of `n` chooses a tag or an attribute. A few lists are long enough to meet the limit in a merge.
fn some_tags(n: u8) -> Vec<String> {
    let all = [
        "constraint", "\0folder=api", "\0folder=web", "\0branch=next", "\0audience=team", "\0tag=todo", "pinned", "\0origin=imported",
    ];
    let mut tags = Vec::new();
    for (bit, tag) in all.into_iter().enumerate() {
        if n >> bit & 1 == 1 {
            tags.push(tag.to_owned());
        }
    }
    let plain = if n % 8 == 0 { 40 } else { 1 };
    tags.extend((0..plain).map(|number| format!("t{n}-{number}")));
    tags
}

fn update_of(memory: &Memory) -> UpdateMemory {
    UpdateMemory {
        tenant: tenant(),
        id: memory.id,
        expected_version: None,
        based_on_version: memory.version,
        label: None,
        content: None,
        tags: None,
        valid_from: None,
        valid_to: None,
        metadata: None,
        statement: None,
        rules_version: memory.rules_version,
        vector: None,
        note: String::new(),
    }
}

impl Run {
    /// There are only three such statements, so they merge within a site and between sites.
    fn store_with_attributes(&mut self, site: usize, n: u8) {
        let mut command = self.statement(0, false);
        let new = &mut command.memories[0];
        new.content = format!("rule {}", n % 3);
        new.statement.exact = Fingerprint::of("exact", &new.content);
        new.tags = some_tags(n);
        self.sites.apply(site, Command::Remember(command));
    }

    fn suggest(&mut self, site: usize) {
        let mut command = self.statement(0, true);
        command.memories[0].confidence = Confidence::Weak;
        command.memories[0].tags = vec!["observed".to_owned(), "speaker:user".to_owned()];
        self.sites.apply(site, Command::Remember(command));
    }

    /// Returns whether the memory is dismissed afterwards.
    fn annotate(&mut self, site: usize, memory: &Memory, n: u8) -> bool {
        let now = self.sites.rows(site).last_stamp().wall;
        let mut update = update_of(memory);
        match n % 7 {
            0 | 1 => update.valid_to = Some(now.plus(1)),
            2 => update.valid_to = Some(UpdateMemory::NO_END),
            3 => update.valid_to = Some(now.plus(Millis::DAY)),
            4 => update.tags = Some(some_tags(n)),
            5 => {
                update.tags = Some(some_tags(n));
                update.based_on_version = 1;
            }
            // An update without changes confirms.
            _ => {}
        }
        self.sites.apply(site, Command::UpdateMemory(Box::new(update)));
        let rows = self.sites.rows(site);
        rows.memory(memory.id).is_some_and(|memory| rows.was_dismissed(&memory))
    }
}

#[test]
fn record_attributes() {
    use proptest::strategy::ValueTree as _;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut dismissals = 0;
    for _ in 0..8 {
        let mut run = Run::new(Fault::None, [true, true]);
        for _ in 0..60 {
            let choice = (0..16, 0..2usize, any::<u8>(), any::<u8>());
            let (op, site, n, which) = choice.new_tree(&mut runner).unwrap().current();
            run.act_as(Op::Edit, site, n);
            let live = memories(&run.sites.models[site]);
            match (op, World::pick(&Vec::from_iter(&live), which)) {
                (0..=2, _) => run.store_with_attributes(site, n),
                (3 | 4, _) | (_, None) => run.suggest(site),
                (5..=11, Some(memory)) => dismissals += usize::from(run.annotate(site, memory, n)),
                (12, Some(memory)) => {
                    let merge = Canonicalize { tenant: tenant(), memories: vec![memory.id], canonical: live[0].id };
                    run.sites.apply(site, Command::Canonicalize(merge));
                }
                (13, _) => {
                    let author = run.sites.author.clone();
                    let targets = leader::select(run.sites.rows(site), Selector::Author(&author));
                    run.erasure(site, ErasureStep::Remove(targets));
                }
                _ => run.settle(),
            }
        }
    }
    assert!(dismissals > 0);
}
