// `record.sh` adds this to `record_histories.rs` from format 8 on. It records forgetting, erasures that are owed to a peer, and members.

use waggle_domain::federation::RecordKey;
use waggle_domain::governance::members::{Access, Change, Projects};
use waggle_domain::graph::hidden::{HiddenSpan, HiddenSpans};
use waggle_domain::state::forget::{Forget, WatchChange};

impl Run {
    /// The bits of `n` choose what the command names. Returns whether it hid anything.
    fn forget(&mut self, site: usize, memory: &Memory, n: u8) -> bool {
        let rows = self.sites.rows(site);
        let source = rows.evidence(memory.id, 1).pop().and_then(|(_, evidence)| evidence.turn);
        let mut command = Forget::new(tenant());
        command.memories.extend((n & 1 == 0).then_some(memory.id));
        command.batch = (n & 2 == 0).then_some(rows.removal_state().last_batch);
        let changes = [
            WatchChange::Deletion,
            WatchChange::PrivateNote(memory.id),
            WatchChange::ChatRecorded,
            WatchChange::Joined(rows.removal_state().last_batch),
        ];
        command.watch = Some((u64::from(n % 3), changes[usize::from(n >> 6)]));
        if let Some(source) = &source {
            command.turns.extend((n & 12 == 0).then_some(source.turn));
            command.hidden.push(some_spans(source.turn, memory.id, n));
        }
        self.sites.apply(site, Command::Forget(Box::new(command)));
        source.is_some_and(|source| self.sites.rows(site).hidden_spans(source.turn).is_some())
    }

    /// The other site erases a memory, and tells this one beside the feed.
    fn erase_beside_the_feed(&mut self, site: usize, memory: &Memory, n: u8) {
        let keys = vec![RecordKey::Memory(memory.id)];
        self.erasure(1 - site, ErasureStep::Remove(vec![Target::Memory(memory.id)]));
        let relayed = if n % 2 == 0 { keys.clone() } else { Vec::new() };
        self.sites.federate(site, 1 - site, Action::Erase { keys: keys.clone(), relayed });
        self.sites.federate(1 - site, site, Action::Settle(keys));
    }
}

/// Some have a memory, and some count in a text of another size.
fn some_spans(turn: waggle_domain::base::id::TurnId, memory: MemoryId, n: u8) -> HiddenSpans {
    let mut hidden = HiddenSpans::new(turn, 17 + u32::from(n % 3));
    hidden.add(HiddenSpan { start: u32::from(n % 5), end: 12, memory: (n & 16 == 0).then_some(memory) });
    hidden
}

#[test]
fn record_forgetting() {
    use proptest::strategy::ValueTree as _;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut hidden = 0;
    for history in 0..8 {
        let mut run = Run::new(Fault::None, [true, history % 4 > 0]);
        for _ in 0..50 {
            let choice = (0..16, 0..2usize, any::<u8>(), any::<u8>());
            let (op, site, n, which) = choice.new_tree(&mut runner).unwrap().current();
            let live = memories(&run.sites.models[site]);
            match (op, World::pick(&Vec::from_iter(&live), which)) {
                (0..=3, _) | (_, None) => drop(run.store(site, n, true)),
                (4..=7, Some(memory)) => hidden += usize::from(run.forget(site, memory, n)),
                (8, Some(memory)) => run.erase_beside_the_feed(site, memory, n),
                (9, Some(memory)) => {
                    let source = run.sites.rows(site).evidence(memory.id, 1).pop().and_then(|(_, one)| one.turn);
                    let spans = Vec::from_iter(source.map(|source| some_spans(source.turn, memory.id, n)));
                    run.sites.federate(site, 1 - site, Action::HideSpans(vec![memory.id], spans));
                }
                (10 | 11, _) => drop(run.step(Op::Untrash, site, n)),
                (12, _) => drop(run.step(Op::Empty, site, n)),
                _ => run.settle(),
            }
        }
    }
    assert!(hidden > 0);
}

#[test]
fn record_members() {
    let mut run = Run::new(Fault::None, [true, true]);
    let created = waggle_domain::cluster::meta::Tenant { id: tenant(), name: "t".to_owned(), created_at: Millis(1) };
    run.sites.apply(0, Command::CreateTenant(created));
    let list = waggle_domain::governance::repositories::Repositories::new(None, Vec::new());
    let changes = [
        ("acme/*", Access::Restricted, "group:a"),
        ("acme/api", Access::Restricted, "idp:b"),
        ("handbook", Access::ReadOnly, "group:a"),
        ("acme/api", Access::Open, "group:c"),
    ];
    for (name, access, member) in changes {
        let mut policy = waggle_domain::state::tables::typed::tenant_policy(&run.sites.models[0], &tenant());
        let mut projects = Projects::of(&policy);
        let change = Change { access: Some(access), add: [member.parse().unwrap()].into(), ..Change::default() };
        projects.change(&list, name, &change);
        projects.store(&mut policy);
        policy.version += 1;
        let outcome = run.sites.apply(0, Command::SetPolicy(tenant(), policy));
        assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
    }
}
