// `record.sh` adds this to the release's `removals.rs` from format 10 on. It records the commands that only a node's tests send.

#[test]
fn record_erased_texts_reviews_and_watches() {
    use waggle_domain::governance::erasure::text::{ErasedText, TextHash};
    use waggle_domain::state::forget::{Forget, WatchChange};

    let mut run = Run::new(Fault::None, [true, true]);
    let said = run.store(0, 0, true);
    let mut record = ErasedText {
        id: ErasedId::from_bytes([7; 16]),
        erased_at: Millis(run.sites.now),
        hash: TextHash::of("Alder Lane", [1; 16]),
    };
    run.erasure(0, ErasureStep::KeepTexts(vec![record]));
    assert!(run.sites.rows(0).has_erased_texts());
    run.erasure(0, ErasureStep::MarkReviewed(vec![said]));
    for change in [WatchChange::Deletion, WatchChange::ChatCame(said)] {
        let mut command = Forget::new(tenant());
        command.memories.push(run.store(0, 2, true));
        command.watch = Some((1, change));
        run.sites.apply(0, TenantCommand::Forget(Box::new(command)).into());
    }
    run.settle();
    run.step(Op::Erase, 0, 0);
    record.hash = None;
    run.erasure(0, ErasureStep::KeepTexts(vec![record]));
    run.settle();
}
