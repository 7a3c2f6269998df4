use super::*;

const NOW: Millis = Millis(100 * Millis::DAY);

/// The zone of a node that is drained.
const DRAINED: &str = "drained";

/// Nodes in these zones, of which the first three hold one shard. `change` edits what each answers.
fn conditions(zones: &[&str], change: impl Fn(u64, &mut Option<wire::NodeFindings>)) -> Vec<Condition> {
    let node = |(id, zone): (u64, &&str)| wire::NodeInfo {
        id,
        zone: (*zone).to_owned(),
        state: if *zone == DRAINED {
            NodeState::Draining.number().into()
        } else {
            1
        },
        ..Default::default()
    };
    let replicas = (1..=3).map(|id| wire::Replica { id, node: id, state: 2 }).collect();
    let placement = wire::Placement {
        nodes: (1..).zip(zones).map(node).collect(),
        shards: vec![wire::ShardReplicas { shard: 1, replicas }],
        replication: 3,
        ..Default::default()
    };
    let answer = |node: &wire::NodeInfo| {
        let mut findings = Some(wire::NodeFindings {
            last_backup_at: NOW.0,
            ..Default::default()
        });
        change(node.id, &mut findings);
        let shards = Vec::from_iter((node.id <= 3).then(|| wire::ShardStatus {
            shard: 1,
            is_led: true,
            ..Default::default()
        }));
        (
            NodeId(node.id),
            findings.is_some().then(|| wire::NodeStatusReply {
                shards,
                findings,
                ..Default::default()
            }),
        )
    };
    let statuses: Vec<_> = placement.nodes.iter().map(answer).collect();
    let found = of_cluster(
        &Cluster {
            placement: &placement,
            statuses: &statuses,
        },
        BackupChoice::default(),
        NOW,
    );
    assert!(found.iter().all(|condition| !condition.remedy.is_empty()));
    found
}

fn names(zones: &[&str], change: impl Fn(u64, &mut Option<wire::NodeFindings>)) -> Vec<String> {
    conditions(zones, change)
        .into_iter()
        .map(|condition| condition.name)
        .collect()
}

/// What the table shows, each as its severity, name and node.
fn shown(zones: &[&str], change: impl Fn(u64, &mut Option<wire::NodeFindings>)) -> Vec<String> {
    let mut all = conditions(zones, change);
    causes::mark(&mut all);
    all.retain(|one| one.caused_by.is_empty());
    all.iter()
        .map(|one| format!("{} {} {}", one.severity.word(), one.name, one.node))
        .collect()
}

#[test]
fn a_cause_names_its_node_and_is_as_severe_as_its_consequences() {
    let down = |node, findings: &mut Option<_>| _ = findings.take_if(|_| node == 2);
    assert_eq!(shown(&["", "", ""], down), ["critical node_unreachable nod_2"]);
    assert_eq!(shown(&["", "", "", ""], down), ["warning node_unreachable nod_2"]);
    let stalled_on_a_low_disk = shown(&["", "", ""], |node, findings| {
        let findings = findings.as_mut().unwrap();
        findings.stalled_replicas.push(3);
        findings.reserve_bytes = u64::from(node == 1);
    });
    assert_eq!(
        stalled_on_a_low_disk,
        ["critical replica_stalled nod_3", "warning disk_space_low nod_1"]
    );
}

#[test]
fn a_drained_node_waits_for_the_operator() {
    assert_eq!(names(&["a", "b", DRAINED], |_, _| ()), ["node_drained"]);
}

#[test]
fn a_deadline_turns_a_warning_critical() {
    let with = |change: &dyn Fn(&mut wire::NodeFindings)| {
        shown(&["", "", ""], |_, found| change(found.as_mut().unwrap())).remove(0)
    };
    let ending_in =
        |days: i64| with(&|found| _ = found.certificates.insert("own".to_owned(), NOW.0 + days * Millis::DAY));
    assert_eq!(ending_in(4), "warning certificate_expiring nod_1");
    assert_eq!(ending_in(2), "critical certificate_expiring nod_1");
    let backup = |last, archived| with(&|found| (found.last_backup_at, found.archived_until) = (last, archived));
    let old = NOW.0 - 2 * Millis::DAY;
    assert_eq!(backup(old, old), "critical backup_old ");
    assert_eq!(backup(old, NOW.0), "warning backup_old ");
    let minutes_ago = |minutes: i64| NOW.0 - 60 * minutes * Millis::SECOND;
    assert_eq!(backup(minutes_ago(90), minutes_ago(50)), "warning archive_behind ");
    assert_eq!(backup(minutes_ago(90), minutes_ago(70)), "critical archive_behind ");
    assert_eq!(backup(NOW.0, old), "warning archive_behind ");
    assert_eq!(backup(0, 0), "warning backup_missing ");
}

#[test]
fn a_gateway_is_told_of_its_clock_and_of_a_short_list() {
    let node = |id| wire::NodeInfo {
        id,
        state: 1,
        ..Default::default()
    };
    let placement = wire::Placement {
        nodes: (1..=3).map(node).collect(),
        ..Default::default()
    };
    let findings = wire::NodeFindings {
        last_backup_at: NOW.0,
        archived_until: NOW.0,
        ..Default::default()
    };
    let status = wire::NodeStatusReply {
        wall_ms: NOW.0,
        findings: Some(findings),
        ..Default::default()
    };
    let statuses = Vec::from_iter((1..=3).map(|id| (NodeId(id), Some(status.clone()))));
    let cluster = Cluster {
        placement: &placement,
        statuses: &statuses,
    };
    let messages = |now| {
        Vec::from_iter(
            of_cluster(&cluster, BackupChoice::default(), now)
                .into_iter()
                .map(|condition| condition.message),
        )
    };
    assert!(messages(NOW.plus(Millis::SECOND)).is_empty());
    assert_eq!(
        messages(NOW.plus(7_200 * Millis::SECOND)),
        ["this gateway's clock is 7200 s ahead of that of the nodes"]
    );
    assert!(short_list(&cluster, &[1, 9]).is_some() && short_list(&cluster, &[1, 2]).is_none());
}

#[test]
fn a_silent_node_is_critical_only_without_a_spare_or_a_quorum() {
    let down = |most: u64| move |node, findings: &mut Option<_>| _ = findings.take_if(|_| node <= most);
    assert!(names(&["a", "b", "c"], down(0)).is_empty());
    assert_eq!(
        names(&["a", "b", "c", "a"], down(1)),
        ["redundancy_lost", "node_unreachable"]
    );
    assert_eq!(names(&["a", "b", "c"], down(1)), ["no_spare_node", "node_unreachable"]);
    assert_eq!(names(&["a", "b", "c", "a"], down(2))[0], "shard_unavailable");
}

#[test]
fn findings_become_conditions() {
    let at = |at: u64, change: fn(&mut wire::NodeFindings)| {
        names(&["", "", "", ""], |node, findings| {
            findings.iter_mut().filter(|_| at == 0 || at == node).for_each(change)
        })
    };
    let damage: fn(&mut wire::NodeFindings) = |found| _ = found.damage.insert(1, "a checksum".to_owned());
    assert_eq!(at(2, damage), ["redundancy_lost", "replica_damaged"]);
    assert_eq!(at(4, damage), ["node_damaged"]);
    assert_eq!(at(1, |found| found.disputed_shards.push(1)), ["replicas_disagree"]);
    assert_eq!(at(1, |found| found.is_repair_paused = true), ["repair_paused"]);
    assert_eq!(
        at(1, |found| found.archived_until = NOW.0 - Millis::DAY),
        ["archive_behind"]
    );
    assert_eq!(
        at(1, |found| found.insufficient_index_bytes = 1 << 24),
        ["index_budget_low"]
    );
    assert!(at(1, |found| found.newest_stamp = NOW.0 + Millis::SECOND).is_empty());
    assert_eq!(
        at(0, |found| found.newest_stamp = NOW.0 + Millis::DAY),
        ["timestamps_ahead"]
    );
    assert!(at(1, |found| found.last_backup_at = 0).is_empty());
    assert_eq!(at(0, |found| found.last_backup_at = 0), ["backup_missing"]);
    assert_eq!(at(0, |found| found.last_backup_at -= 2 * Millis::DAY), ["backup_old"]);
    assert_eq!(
        at(1, |found| _ = found.certificates.insert("own".to_owned(), NOW.0 + 1)),
        ["certificate_expiring"]
    );
    assert_eq!(
        at(1, |found| _ = found.certificates.insert("own".to_owned(), NOW.0 - 1)),
        ["certificate_expired"]
    );
}

#[test]
fn a_zone_with_a_majority_is_reported_once_there_are_two_zones() {
    assert_eq!(names(&["east", "east", "west"], |_, _| ()), ["zone_majority"]);
    assert!(names(&["east", "east", "east"], |_, _| ()).is_empty());
}

#[test]
fn only_the_latest_report_on_a_location_counts_and_only_once() {
    let with = |reports: [(i64, &[&str]); 3]| {
        names(&["", "", ""], |node, findings| {
            let (received_at, names) = reports[usize::try_from(node).unwrap() - 1];
            let finding = |name: &&str| wire::BackupFinding {
                name: (*name).to_owned(),
                remedy: "change it".to_owned(),
                ..Default::default()
            };
            findings.as_mut().unwrap().backup_reports.push(wire::BackupReport {
                findings: names.iter().map(finding).collect(),
                received_at,
                ..Default::default()
            });
        })
    };
    let found = ["backup_other_lines", "of_a_later_release"];
    assert_eq!(
        with([(2, &found), (2, &found), (1, &[])]),
        ["backup_other_lines", "backup_location"]
    );
    assert!(with([(2, &found), (3, &[]), (1, &found)]).is_empty());
}

#[test]
fn a_stall_a_repair_in_place_and_a_lost_peer_are_conditions() {
    let at = |at: u64, change: fn(&mut wire::NodeFindings)| {
        names(&["", "", ""], |node, findings| {
            findings.iter_mut().filter(|_| at == node).for_each(change)
        })
    };
    assert_eq!(
        at(1, |found| found.stalled_replicas.push(3)),
        ["no_spare_node", "replica_stalled"]
    );
    let discards: fn(&mut wire::NodeFindings) = |found| {
        found.damage.insert(1, "a checksum".to_owned());
        found.discardable_replicas.push(3);
    };
    assert_eq!(at(3, discards), ["redundancy_lost", "replica_damaged"]);
    assert_eq!(
        at(1, |found| _ =
            found.lost_peers.insert("tokyo".to_owned(), String::new())),
        ["peer_disconnected"]
    );
    assert_eq!(
        at(1, |found| _ =
            found.idle_peers.insert("tokyo".to_owned(), "share".to_owned())),
        ["peer_shares_nothing"]
    );
    assert_eq!(
        at(1, |found| _ =
            found.blocked_peers.insert("tokyo".to_owned(), "why; what".to_owned())),
        ["peer_blocked"]
    );
    assert_eq!(
        at(1, |found| _ = found.differing_peers.insert("tokyo".to_owned(), 2)),
        ["peer_differs"]
    );
    assert!(at(1, |found| _ = found.differing_peers.insert("tokyo".to_owned(), 0)).is_empty());
}

#[test]
fn a_fault_is_charged_to_its_node_and_is_critical_once_it_stops_writes() {
    let with = |change: fn(u64, &mut wire::NodeFindings)| {
        names(&["", "", ""], |node, found| change(node, found.as_mut().unwrap()))
    };
    assert_eq!(with(|node, found| found.sync_ms = Some(100 * node)), ["disk_slow"]);
    assert_eq!(with(|node, found| found.reserve_bytes = node / 3), ["disk_space_low"]);
    assert_eq!(
        with(|_, found| found.embedding_failure = "500".to_owned()),
        ["embedding_failing"; 3]
    );
    let third_is_far = with(|node, found| {
        found
            .round_trip_ms
            .extend((1..=3).map(|other| (other, 100 * node.max(other))))
    });
    assert_eq!(third_is_far, ["network_slow"]);
    assert!(with(|node, found| found.is_disk_stopped = node > 2).is_empty());
    assert_eq!(with(|node, found| found.is_disk_stopped = node > 1), ["writes_refused"]);
}

#[test]
fn a_certificate_of_a_day_has_one_condition_once_something_is_wrong() {
    let names = |overdue_in: i64, failure: Option<&str>, is_missing| {
        let https = HttpsStatus {
            overdue_at: Some(NOW.plus(overdue_in)),
            order_failure: failure.map(str::to_owned),
            is_missing,
        };
        let found = of_gateway([("https".to_owned(), NOW.0 + Millis::DAY)].into(), https, NOW);
        Vec::from_iter(found.into_iter().map(|condition| condition.name))
    };
    assert!(names(1, None, false).is_empty());
    assert_eq!(names(-1, None, false), ["certificate_expiring"]);
    assert_eq!(names(1, Some("refused"), false), ["certificate_order_failed"]);
    assert_eq!(names(-1, Some("refused"), true), ["certificate_missing"]);
}

#[test]
fn the_reference_page_has_the_tables_of_the_kinds() {
    const HEADER: &str = "| Name | Meaning | Remedy | Alert |\n|---|---|---|---|\n";
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operate/alerts.md");
    let written = std::fs::read_to_string(path).unwrap();
    let parts = Vec::from_iter(written.split(HEADER));
    assert_eq!(parts.len(), 3, "one table for each severity");
    let mut page = parts[0].to_owned();
    for (severity, part) in [(Severity::Critical, parts[1]), (Severity::Warning, parts[2])] {
        page += HEADER;
        for entry in MANUAL.iter().filter(|entry| entry.kind.1 == severity) {
            let Entry {
                kind,
                alert,
                meaning,
                remedy,
            } = entry;
            page += &format!("| `{}` | {meaning} | {remedy} | `{alert}` |\n", kind.0);
        }
        page += "\n";
        page += part.split_once("\n\n").unwrap().1;
    }
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, &page).unwrap();
        return;
    }
    assert!(page == written, "docs/operate/alerts.md is stale: run make generate");
}

#[test]
fn every_condition_has_one_alert() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/prometheus/alerts.yaml");
    let rules = std::fs::read_to_string(path).unwrap();
    let rule = |name: &str| rules.split("- alert: ").find(|rule| rule.lines().next() == Some(name));
    for entry in MANUAL {
        let Kind(name, severity) = &entry.kind;
        let alert = entry.alert;
        assert!(rule(alert).is_some(), "{name}");
        let general = if *severity == Severity::Critical {
            "WaggleCriticalCondition"
        } else {
            "WaggleCondition"
        };
        let exclusions = rule(general).unwrap().split("name!~\"").nth(1).unwrap();
        let exclusions = exclusions.split_once('"').unwrap().0;
        let is_excluded = exclusions.split('|').any(|word| word == *name);
        assert_eq!(is_excluded, alert != general, "{name}");
    }
}
