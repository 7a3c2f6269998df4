//! The messages of a transcript in a file: known again, whoever brings them first.

use waggle_domain::base::id::{PairId, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::graph::record::Record;
use waggle_domain::state::command::{Command, NewTurn, TenantCommand};
use waggle_domain::state::handoff::{Named, NewMessage, StoreMessages, content_of, identity_of};
use waggle_domain::state::import::ImportStrategy;
use waggle_domain::state::outcome::Outcome;

use super::grown::{World, handed_over, tenant};
use super::{import, records, rows};

/// A transcript of two messages, the first of them extracted from.
fn handed_over_twice(world: &mut World) -> Command {
    let names = ["m1", "m2"].map(|name| {
        let text = format!("said under {name}");
        NewMessage {
            identity: identity_of(Named::ById(name), Role::User, &text),
            content: content_of(Role::User, &text),
            pair: PairId::from_bytes([1; 16]),
            turn: NewTurn {
                id: TurnId::from_bytes(world.bytes()),
                role: Role::User,
                text,
                observed_at: Millis(9),
                vector: VectorDraft::Pending,
            },
        }
    });
    Command::Tenant(TenantCommand::StoreMessages(Box::new(StoreMessages {
        tenant: tenant(),
        scope: handed_over(),
        namespace: "default".to_owned(),
        messages: names.into(),
    })))
}

#[test]
fn a_transcript_that_was_imported_is_not_stored_again() {
    let mut world = World::grown(1, 0);
    let command = handed_over_twice(&mut world);
    world.apply(command);
    let command = world.extraction();
    world.apply(command);
    let file = records(&world.model);
    let extracted = |file: &[Record]| {
        let messages = file.iter().filter_map(|record| match record {
            Record::Turn(_, message) => message.map(|message| message.extracted),
            _ => None,
        });
        messages.collect::<Vec<bool>>()
    };
    assert_eq!(extracted(&file), [true, false]);

    let mut copy = World::grown(2, 0);
    import(&mut copy.model, ImportStrategy::Merge, file.clone());
    let before = rows(&copy.model);
    let command = handed_over_twice(&mut copy);
    assert!(matches!(
        copy.apply(command),
        Outcome::MessagesStored { written: 0, .. }
    ));
    let command = copy.extraction();
    assert_eq!(copy.apply(command), Outcome::AlreadyExtracted);
    assert_eq!(rows(&copy.model), before);

    // Where the transcript was handed over again before the import, each message has one turn that it is.
    let mut late = World::grown(3, 0);
    let command = handed_over_twice(&mut late);
    late.apply(command);
    let imported = import(&mut late.model, ImportStrategy::Merge, file.clone());
    assert_eq!(imported.turns.created, 2);
    assert_eq!(extracted(&records(&late.model)).len(), 2);

    // A file of an earlier release has no identities; a later one of the same turns brings them.
    let bare = file.iter().cloned().map(|record| match record {
        Record::Turn(turn, _) => Record::Turn(turn, None),
        other => other,
    });
    let mut earlier = World::grown(4, 0);
    import(&mut earlier.model, ImportStrategy::Merge, bare.collect());
    assert!(extracted(&records(&earlier.model)).is_empty());
    assert_eq!(
        import(&mut earlier.model, ImportStrategy::SkipExisting, file.clone())
            .turns
            .updated,
        0
    );
    assert_eq!(import(&mut earlier.model, ImportStrategy::Merge, file).turns.updated, 2);
    assert_eq!(rows(&earlier.model), before);
}
