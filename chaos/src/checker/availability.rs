//! A healthy majority must serve reads and writes while a fault lasts, not only after it is healed.

use std::collections::BTreeMap;
use std::ops::Range;

use super::Verdict;
use crate::history::{Answer, Micros, Operation};
use crate::nemesis::{Event, Phase};

/// Shorter faults are not judged: detection, an election and the clients' retries must fit in, on a busy machine.
pub(crate) const FAULT_MIN: Micros = 12_000_000;
/// Operations that start this early in a fault prove nothing: the old leader's lease may still be valid.
const ONSET: Micros = 3_000_000;

/// Judges every long fault that leaves a healthy majority and overlaps no other. `None` if there was no such fault.
pub fn check(history: &[Operation], events: &[Event]) -> Option<Verdict> {
    let mut tenants: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in history {
        let tenant = operation.key.split('/').next().unwrap_or_default();
        tenants.entry(tenant).or_default().push(operation);
    }
    let mut faults: BTreeMap<usize, (&Event, &Event)> = BTreeMap::new();
    for event in events {
        faults.entry(event.number).or_insert((event, event)).1 = event;
    }
    let (mut judged, mut violations) = (false, Vec::new());
    for (first, last) in faults.values() {
        let overlaps = faults
            .values()
            .any(|(from, to)| from.number != first.number && from.at < last.at && first.at < to.at);
        let is_long = first.phase == Phase::Begin && last.at >= first.at + FAULT_MIN;
        if overlaps || !is_long || !first.kind.leaves_healthy_majority() {
            continue;
        }
        judged = true;
        for (tenant, operations) in &tenants {
            if let Some(missing) = unserved(operations, first.at..last.at) {
                let (number, kind) = (first.number, first.kind.word());
                violations.push(format!(
                    "tenant {tenant} completed no {missing} during fault {number} ({kind})"
                ));
            }
        }
    }
    judged.then(|| Verdict::of(violations))
}

/// The kind of operation that one tenant's clients could not complete during a fault.
fn unserved(operations: &[&Operation], fault: Range<Micros>) -> Option<&'static str> {
    let (mut read, mut wrote, mut hindered) = (false, false, false);
    for operation in operations.iter().filter(|operation| operation.start < fault.end) {
        let late = operation.end.is_some_and(|end| end > fault.end);
        hindered |= late || (operation.start >= fault.start && !operation.is_ok());
        if late || operation.repeat || operation.start < fault.start + ONSET {
            continue;
        }
        match operation.answer() {
            Some(Answer::Value { .. } | Answer::Found { .. }) => read = true,
            Some(Answer::Created { .. } | Answer::Updated { .. } | Answer::Deleted { .. } | Answer::Linked { .. }) => {
                wrote = true;
            }
            Some(Answer::Conflict { .. } | Answer::Absent) | None => {}
        }
    }
    // Idle clients are no outage.
    match (hindered, read, wrote) {
        (true, _, false) => Some("write"),
        (true, false, true) => Some("read"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Action, Outcome};
    use crate::nemesis::Kind;

    const SECOND: Micros = 1_000_000;

    fn fault(number: usize, kind: Kind, seconds: Range<u64>) -> [Event; 2] {
        [(seconds.start, Phase::Begin), (seconds.end, Phase::End)].map(|(at, phase)| Event {
            at: at * SECOND,
            number,
            kind,
            phase,
            note: String::new(),
        })
    }

    fn read_and_write(tenant: &str, seconds: Range<u64>) -> [Operation; 2] {
        let read = (Action::Query, Answer::Found { ids: Vec::new() });
        let write = (Action::Write { value: 1 }, Answer::Updated { version: 2 });
        [read, write].map(|(action, answer)| Operation {
            process: 1,
            request_id: String::new(),
            key: format!("{tenant}/key"),
            action,
            start: seconds.start * SECOND,
            end: Some(seconds.end * SECOND),
            attempts: 1,
            repeat: false,
            outcome: Outcome::Ok { answer },
        })
    }

    #[test]
    fn every_tenant_needs_a_read_and_a_write_between_the_onset_and_the_end_of_a_fault() {
        let events = fault(0, Kind::SlowLeader, 10..23);
        let mut history = [
            read_and_write("a", 10..11),
            read_and_write("a", 14..24),
            read_and_write("b", 15..16),
        ]
        .concat();
        for (missing, operation) in ["write", "read"]
            .into_iter()
            .zip(read_and_write("a", 17..18).into_iter().rev())
        {
            let violation = format!("tenant a completed no {missing} during fault 0 (slow leader)");
            assert_eq!(check(&history, &events), Some(Verdict::fail(violation)));
            history.push(operation);
        }
        assert_eq!(check(&history, &events), Some(Verdict::Pass));
    }

    #[test]
    fn short_faults_overlapping_faults_and_lost_majorities_are_not_judged() {
        let history = read_and_write("a", 10..30);
        assert_eq!(check(&history, &fault(0, Kind::SlowLeader, 10..15)), None);
        assert_eq!(check(&history, &fault(0, Kind::KillMajority, 10..23)), None);
        let both = [fault(0, Kind::Pause, 10..23), fault(1, Kind::Isolate, 12..23)].concat();
        assert_eq!(check(&history, &both), None);
    }
}
