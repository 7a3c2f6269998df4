//! Decides whether a peer's record may be merged.

use crate::base::id::MemoryId;
use crate::base::scope::Scope;
use crate::federation::{Record, RecordKey, Refusal, Revision, Sharing, Value, check_site_name, site_of};
use crate::graph::attributes::Annotated;
use crate::graph::memory::{Alias, Evidence, Memory, Usage};
use crate::graph::record::{self, MemoryRecord};
use crate::state::import::check as fields;
use crate::state::tables::typed::TenantRows;

/// Checks a record that `peer` sent to `site`. Revisions that claim to be `site`'s own are authenticated by the leader.
pub fn check(rows: TenantRows<'_>, site: &str, peer: &str, sharing: &Sharing, record: &Record) -> Result<(), Refusal> {
    let require = |holds: bool, refusal| holds.then_some(()).ok_or(refusal);
    let share = sharing.of_record_for(record, rows.readership_of_arrival(record));
    require(share.receive, Refusal::OutsidePolicy)?;
    require(is_well_formed(record), Refusal::InvalidRecord)?;
    let stored = rows.record(record.key);
    let same_projects = stored.as_ref().is_none_or(|stored| stored.projects == record.projects);
    require(
        same_projects && stays_in_its_projects(rows, record),
        Refusal::OutsidePolicy,
    )?;
    for head in &record.heads {
        let may_send = share.transit || head.id.site == peer || head.id.site == site;
        let is_qualified = |author: &&mut _| site_of(author).is_some_and(|site| check_site_name(site).is_ok());
        require(
            may_send && head.value.clone().authors().iter().all(is_qualified),
            Refusal::ForgedOrigin,
        )?;
    }
    let merged = stored.map(|stored| stored.merge(record.clone()));
    let sizes: Vec<usize> = merged
        .as_ref()
        .unwrap_or(record)
        .heads
        .iter()
        .map(|head| head.value.text_bytes())
        .collect();
    require(
        sizes.len() <= Record::HEADS_MAX && sizes.iter().sum::<usize>() <= Record::BYTES_MAX,
        Refusal::TooLarge,
    )
}

/// A record must not reach, by id, something that lives in another project here.
fn stays_in_its_projects(rows: TenantRows<'_>, record: &Record) -> bool {
    let inside = |scope: &Scope| record.projects.contains(&scope.project_key());
    let memory_inside = |id: MemoryId| rows.resolved(id).is_none_or(|memory| inside(&memory.scope));
    let turn_inside = |id| rows.turn(id).is_none_or(|turn| inside(&turn.scope));
    match record.key {
        RecordKey::Turn(id) => turn_inside(id),
        key => key.memory().into_iter().chain(record.references()).all(memory_inside),
    }
}

fn is_well_formed(record: &Record) -> bool {
    let projects_max = match record.key {
        RecordKey::Link(source, relationship, target) => {
            if source == target || RecordKey::link(source, relationship, target) != record.key {
                return false;
            }
            2
        }
        _ => 1,
    };
    let newest = record.heads.last().map(|head| &head.id);
    let mut ids = record.heads.iter().map(|head| &head.id).chain(&record.superseded);
    !record.is_derived_tombstone() && (record.generation == 0 || !matches!(record.key, RecordKey::Evidence(_))) && record.projects.len() <= projects_max
        // Case folding makes a name at most three times as long.
        && record.projects.iter().all(|project| project.len() <= 3 * Scope::FIELD_BYTES_MAX)
        && record.superseded.len() <= Record::SUPERSEDED_MAX
        && record.superseded.last().is_none_or(|last| Some(last) < newest)
        && record.heads.is_sorted_by(|a, b| a.id < b.id)
        && ids.all(|id| id.stamp.wall.0 >= 0 && check_site_name(&id.site).is_ok())
        && record.heads.iter().all(|head| is_valid(record, head))
}

fn is_valid(record: &Record, head: &Revision) -> bool {
    let inside = |scope: &Scope| record.projects.contains(&scope.project_key());
    let passes = |record| fields::check(&record).is_ok();
    let fits = |text: &str, bytes_max| fields::text("text", text, bytes_max).is_ok();
    match (record.key, &head.value) {
        (RecordKey::Turn(id), Value::Turn(turn)) => {
            turn.id == id && inside(&turn.scope) && passes(record::Record::Turn(turn.clone(), None))
        }
        (RecordKey::Memory(id), Value::Memory(memory)) => {
            let whole = MemoryRecord {
                memory: Memory::clone(memory),
                evidence: Vec::new(),
                versions: Vec::new(),
                usage: Usage::default(),
            };
            (memory.id == id || head.id.conflict_copy(memory.id) == id)
                && inside(&memory.scope)
                && passes(record::Record::Memory(Box::new(whole)))
        }
        (RecordKey::Attributes(_), Value::Attributes(value)) => {
            let alias_fits = |alias: &Alias| {
                fits(&alias.text, fields::CONTENT_BYTES_MAX)
                    && fits(&alias.author.0, fields::PRINCIPAL_BYTES_MAX)
                    && fields::times(&[alias.added_at]).is_ok()
            };
            fields::tags(&value.stored_tags()).is_ok()
                && value.aliases.len() <= Memory::ALIASES_MAX
                && value.aliases.iter().all(alias_fits)
                && fits(&value.agent_id, Scope::FIELD_BYTES_MAX)
                && fits(&value.session_id, Scope::FIELD_BYTES_MAX)
        }
        (RecordKey::Validity(_), Value::Validity(value)) => {
            let times = [Some(value.from), value.to, value.due].map(Option::unwrap_or_default);
            value.to.is_none_or(|to| to > value.from) && fields::times(&times).is_ok()
        }
        (RecordKey::Merge(id), Value::Merged { into, .. }) => *into != id,
        (RecordKey::Evidence(id), Value::Evidence(_, evidence)) => {
            evidence.id == id
                && fields::scope(&evidence.scope).is_ok()
                && fits(&evidence.text, Evidence::TEXT_BYTES_MAX)
                && fits(&evidence.author.0, fields::PRINCIPAL_BYTES_MAX)
                && fields::times(&[evidence.observed_at]).is_ok()
                && evidence.turn.as_ref().is_none_or(|span| span.start <= span.end)
        }
        (RecordKey::Link(..), Value::Link(link)) => {
            let winner = link.resolution.as_ref().and_then(|resolution| resolution.winner);
            RecordKey::link(link.source, link.relationship, link.target) == record.key
                && link.weight_thousandths <= 1_000
                && link.relationship.is_conflict() == link.resolution.is_some()
                && winner.is_none_or(|winner| winner == link.source || winner == link.target)
                && passes(record::Record::Link(link.clone()))
        }
        (RecordKey::Link(..) | RecordKey::Merge(_), Value::Removed) => true,
        _ => false,
    }
}
