use super::*;
use crate::commands::backup::lines::{Continues, Lineage};
use crate::commands::backup::manifest::{Base, Head};
use crate::commands::backup::position::Position;

const NOW: Millis = Millis(1_000 * Millis::DAY);

/// As a release before 0.4.0 wrote it.
fn released(day: i64, cluster: &str, secrets: u8) -> Manifest {
    Manifest {
        id: format!("{day:04}"),
        cluster_id: cluster.to_owned(),
        secret_marks: vec![secrets],
        started_at: day * Millis::DAY,
        finished_at: day * Millis::DAY,
        ..Manifest::default()
    }
}

fn placed(day: i64, position: [u64; 2]) -> Manifest {
    Manifest {
        lineage: Some(Lineage::default()),
        position: Position((0..).zip(position).collect()),
        ..released(day, "old", 1)
    }
}

fn catalog(backups: impl IntoIterator<Item = Manifest>) -> Catalog {
    let backups = backups
        .into_iter()
        .map(|it| (it.id.clone(), Found::Complete(Box::new(it))));
    Catalog {
        backups: backups.collect(),
        ..Catalog::default()
    }
}

/// The day of the chosen backup and those of the later ones, or the exit code.
fn plan(catalog: &Catalog, id: Option<&str>) -> Result<Vec<i64>, u8> {
    let selection = Selection {
        id: id.map(str::to_owned),
        ..Selection::default()
    };
    let plan = Planner::new(&selection, catalog, NOW).plan();
    let plan = plan.map_err(|error| Failure::from_error(&error).exit)?;
    let all = [plan.backup].into_iter().chain(plan.later);
    Ok(all.map(|it| it.started_at / Millis::DAY).collect())
}

#[test]
fn a_revoked_key_that_the_newest_backup_has_forgotten_is_found_in_an_earlier_one() {
    let all = catalog([200, 10, 0].map(|day| released(day, "old", 1)));
    assert_eq!(plan(&all, Some("0000")), Ok(vec![0, 200, 10]));
}

#[test]
fn released_backups_give_the_erasures_of_the_cluster_and_its_successors() {
    let of_tenant = |day, tenant: &str| Manifest {
        tenant: Some(tenant.to_owned()),
        ..released(day, "old", 1)
    };
    let mut all = catalog([
        released(7, "unrelated", 2),
        released(6, "restored", 1),
        of_tenant(5, "acme"),
        released(4, "old", 1),
        released(3, "old", 1),
        released(2, "old", 1),
        of_tenant(1, "globex"),
    ]);
    assert_eq!(plan(&all, Some("0002")), Ok(vec![2, 6, 5, 4]));
    assert_eq!(plan(&all, None), Err(failure::USAGE));
    all.backups.remove(0);
    assert_eq!(plan(&all, None), Ok(vec![6]));
    assert_eq!(
        Lines::of(&all).governed_by("restored").len(),
        1,
        "nobody has agreed to a deletion"
    );
    all.backups
        .insert(0, ("0008".to_owned(), Found::Unreadable(anyhow!("corrupt"))));
    assert_eq!(plan(&all, Some("0002")), Err(failure::CHECK_FAILED));
}

#[test]
fn released_backups_are_ambiguous_if_clusters_overlap_or_one_is_from_the_future() {
    let overlapping = catalog([released(3, "old", 1), released(2, "drill", 1), released(1, "old", 1)]);
    assert_eq!(plan(&overlapping, None), Err(failure::USAGE));
    assert_eq!(plan(&overlapping, Some("0001")), Ok(vec![1, 3]));
    let future = catalog([released(1_030, "old", 1), released(999, "old", 1)]);
    assert_eq!(plan(&future, None), Err(failure::USAGE));
}

#[test]
fn positions_decide_unless_each_backup_has_what_the_other_lacks() {
    assert_eq!(
        plan(&catalog([placed(2, [5, 5]), placed(1, [5, 6])]), None),
        Ok(vec![1])
    );
    assert_eq!(
        plan(&catalog([placed(2, [6, 5]), placed(1, [5, 6])]), None),
        Err(failure::USAGE)
    );
}

#[test]
fn a_log_that_has_lost_its_manifest_is_not_skipped() {
    for (has_head, expected) in [(true, Err(failure::CHECK_FAILED)), (false, Ok(vec![1]))] {
        let mut all = catalog([placed(1, [5, 6])]);
        all.backups
            .insert(0, ("0002".to_owned(), Found::Incomplete { has_head }));
        assert_eq!(plan(&all, None), expected);
    }
}

#[test]
fn a_cluster_whose_log_has_gone_back_begins_a_line() {
    let all = catalog([placed(1, [5, 9])]);
    for (position, line) in [([6, 9], "old"), ([6, 8], "old.1")] {
        let mut new = placed(2, position);
        Lines::of(&all).place(&mut new, None, &Continues::UNKNOWN);
        assert_eq!(new.line(), line);
    }
}

#[test]
fn a_backup_stays_in_the_line_that_its_follower_continues() {
    let mut copy = placed(2, [4, 4]);
    copy.lineage = Some(Lineage { epoch: 1, parent: None });
    let all = catalog([copy, placed(1, [5, 9])]);
    let none = Continues::NoneOf(vec!["old".to_owned(), "old.1".to_owned()]);
    for (known, line) in [(Continues::Line("old".to_owned()), "old"), (none, "old.2")] {
        let mut new = placed(3, [6, 9]);
        Lines::of(&all).place(&mut new, None, &known);
        assert_eq!(new.line(), line);
    }
    let of_running = Selection {
        cluster_id: Some("old".to_owned()),
        ..Selection::default()
    };
    assert!(
        Planner::new(&of_running, &all, NOW).backup().is_err(),
        "either line may be the running one"
    );
}

#[test]
fn a_log_that_goes_on_beats_a_later_backup_without_a_position() {
    for (until, chosen) in [(3, 1), (1, 2)] {
        let mut log = placed(1, [5, 5]);
        let head = Head {
            until: until * Millis::DAY,
            position: log.position.clone(),
            ..Head::default()
        };
        (log.base, log.head) = (Some(Base::default()), Some(head));
        assert_eq!(plan(&catalog([released(2, "old", 1), log]), None).unwrap()[0], chosen);
    }
}

#[test]
fn an_unattended_restore_takes_no_empty_cluster_of_a_release_for_a_successor() {
    let all = catalog([released(2, "empty", 1), released(1, "old", 1)]);
    let unattended = Selection {
        needs_declaration: true,
        ..Selection::default()
    };
    assert!(Planner::new(&unattended, &all, NOW).backup().is_err());
}
