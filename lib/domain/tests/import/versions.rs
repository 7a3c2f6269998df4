//! A memory that is here in another state than in the file.

use waggle_domain::base::id::Principal;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::ChangeReason;
use waggle_domain::state::command::{Command, TenantCommand};
use waggle_domain::state::import::{ConflictReason, ImportStrategy};
use waggle_domain::state::tables::typed::TenantRows;

use super::grown::{applied, tenant};
use super::{import, memory_of, rows, small};

#[test]
fn the_higher_version_wins_and_the_former_state_stays_as_a_version() {
    let (mut model, mut file) = small();
    let record = memory_of(&mut file);
    let (id, version) = (record.memory.id, record.memory.version);
    let former = record.memory.content.clone();
    record.memory.content = "a later text".to_owned();
    record.memory.version = version + 3;
    record.memory.text_version = version + 3;
    let imported = import(&mut model, ImportStrategy::Merge, file.clone());
    assert_eq!((imported.memories.updated, imported.conflict_count), (1, 0));
    let tenant = tenant();
    let rows_now = TenantRows::new(&model, &tenant);
    let memory = rows_now.memory(id).expect("it is there");
    assert_eq!((memory.content.as_str(), memory.version), ("a later text", version + 3));
    let kept = rows_now.versions(id, 1).pop().expect("a version");
    assert_eq!(
        (kept.version, kept.content, kept.reason),
        (version, former, ChangeReason::Import)
    );
    // The older file again: nothing goes back.
    let before = rows(&model);
    let (_, older) = small();
    import(&mut model, ImportStrategy::Merge, older);
    assert_eq!(rows(&model), before);
}

#[test]
fn a_later_state_from_a_file_makes_nobody_else_the_author_and_is_erased_whole() {
    let (mut model, mut file) = small();
    let record = memory_of(&mut file);
    let (id, before) = (record.memory.id, record.memory.clone());
    record.memory.content = "a later text".to_owned();
    record.memory.author = Principal("key:somebody-else".to_owned());
    record.memory.recorded_at = Millis(1);
    // So far ahead that none of the versions here is within the newest that are kept.
    record.memory.version += 5_000;
    record.memory.text_version = record.memory.version;
    record.memory.evidence_count += 5_000;
    import(&mut model, ImportStrategy::Merge, file);
    let tenant = tenant();
    let memory = TenantRows::new(&model, &tenant).memory(id).expect("it is there");
    assert_eq!(
        (&memory.author, memory.recorded_at),
        (&before.author, before.recorded_at)
    );
    assert_eq!(memory.content, "a later text");

    let erase = Command::Tenant(TenantCommand::DeleteMemory {
        tenant: tenant.clone(),
        id,
        expected_version: None,
    });
    applied(&mut model, 1_770_000_000_000, &Principal("key:1".to_owned()), erase);
    let left = TenantRows::new(&model, &tenant);
    assert!(left.versions(id, 10).is_empty() && left.evidence(id, 10).is_empty());
}

#[test]
fn equal_versions_that_differ_stay_and_are_named_unless_overwritten() {
    let (mut model, mut file) = small();
    let record = memory_of(&mut file);
    let (id, version) = (record.memory.id, record.memory.version);
    record.memory.content = "another text".to_owned();
    record.memory.tags.push("zz".to_owned());
    let before = rows(&model);
    let imported = import(&mut model, ImportStrategy::Merge, file.clone());
    let conflict = imported.conflicts.first().expect("a conflict");
    assert_eq!((conflict.id, conflict.why), (id.bytes(), ConflictReason::Differs));
    assert_eq!(conflict.field, "content,tags");
    assert_eq!(rows(&model), before);
    import(&mut model, ImportStrategy::SkipExisting, file.clone());
    assert_eq!(rows(&model), before);
    let imported = import(&mut model, ImportStrategy::Overwrite, file);
    assert_eq!(imported.memories.updated, 1);
    let tenant = tenant();
    let memory = TenantRows::new(&model, &tenant).memory(id).expect("it is there");
    assert_eq!((memory.content.as_str(), memory.version), ("another text", version + 1));
}

#[test]
fn a_memory_keeps_its_project_and_the_importer_is_told() {
    let (mut model, mut file) = small();
    let record = memory_of(&mut file);
    record.memory.scope.project = "another".to_owned();
    let before = rows(&model);
    for strategy in [ImportStrategy::Merge, ImportStrategy::Overwrite] {
        let imported = import(&mut model, strategy, file.clone());
        let told: Vec<&str> = imported.conflicts.iter().map(|it| it.field.as_str()).collect();
        assert_eq!(told, ["project"], "{strategy:?}");
        assert_eq!(rows(&model), before, "{strategy:?}");
    }
    memory_of(&mut file).memory.content = "another text".to_owned();
    let imported = import(&mut model, ImportStrategy::Merge, file);
    assert_eq!(imported.conflicts.first().expect("a conflict").field, "content,project");
}
