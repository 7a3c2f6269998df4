// `record.sh` adds this to `record_forgetting.rs` from format 9 on. It records moved notes, and the settings of projects.

/// A note moves at one site, while the other may still be editing it.
#[test]
fn record_moves() {
    use proptest::strategy::ValueTree as _;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut moved = 0;
    for _ in 0..6 {
        let mut run = Run::new(Fault::None, [true, true]);
        for _ in 0..40 {
            let choice = (0..10, 0..2usize, any::<u8>(), any::<u8>());
            let (op, site, n, which) = choice.new_tree(&mut runner).unwrap().current();
            let live = memories(&run.sites.models[site]);
            let live = Vec::from_iter(&live);
            match (op, World::pick(&live, which), World::pick(&live, n)) {
                (3 | 4, Some(original), Some(copy)) if original.id != copy.id => {
                    let mut command = Forget::new(tenant());
                    command.memories.push(original.id);
                    command.moves.push(waggle_domain::state::forget::MovedNote {
                        original: original.id,
                        copy: copy.id,
                        expected_version: (n & 1 == 0).then_some(original.version),
                        is_narrowed: n & 2 == 0,
                    });
                    run.sites.apply(site, Command::Forget(Box::new(command)));
                    if let Some(known) = run.sites.rows(site).move_of(original.id) {
                        moved += 1;
                        run.step(Op::Edit, 1 - site, which);
                        run.sites.federate(1 - site, site, Action::NoteMoves(vec![known]));
                    }
                }
                (5, ..) => drop(run.step(Op::Edit, site, n)),
                (6, ..) => drop(run.step(Op::Untrash, site, n)),
                (7, ..) => run.settle(),
                _ => drop(run.store(site, n, false)),
            }
        }
        run.settle();
    }
    assert!(moved > 0);
}

#[test]
fn record_projects() {
    use waggle_domain::governance::projects::{Circumstances, Edit};
    let mut run = Run::new(Fault::None, [true, true]);
    let created = waggle_domain::cluster::meta::Tenant { id: tenant(), name: "t".to_owned(), created_at: Millis(1) };
    run.sites.apply(0, Command::CreateTenant(created));
    let cx = Circumstances {
        format: FormatVersion::NINTH,
        in_use: &BTreeMap::new(),
        sites_of: &|_| BTreeMap::new(),
        accepts_new_names: false,
    };
    let restrict = Change { access: Some(Access::Restricted), add: ["group:a".parse().unwrap()].into(), ..Change::default() };
    let edits = [
        Edit::Members("payroll".to_owned(), restrict),
        Edit::Rename { name: "payroll".to_owned(), new_name: "wages".to_owned() },
        Edit::Finish("wages".to_owned()),
    ];
    for edit in edits {
        let before = waggle_domain::state::tables::typed::tenant_policy(&run.sites.models[0], &tenant());
        let projects = Projects::of_tenant(&before);
        let mut policy = projects.clone().edit(&projects, &[edit], &cx).unwrap().0.to_policy();
        policy.version = before.version + 1;
        let outcome = run.sites.apply(0, Command::SetPolicy(tenant(), policy));
        assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
    }
}
