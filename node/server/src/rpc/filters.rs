//! What searches and lists share of a caller's filters.

use std::sync::Arc;

use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::index::{Condition, Filter, TenantIndex, metadata_tags, tags_like_conditions};

use super::scoped::Also;
use crate::error::CallError;

/// The tags under which the index finds what passes both.
pub(super) fn as_tags(tags: &[String], metadata: &str) -> Vec<String> {
    let mut all: Vec<String> = tags.iter().map(|tag| tag.trim().to_owned()).collect();
    all.extend(metadata_tags(metadata));
    all
}

pub(super) fn condition_of(json: &str) -> Result<Option<Arc<Condition>>, CallError> {
    if json.is_empty() {
        return Ok(None);
    }
    let condition = Condition::parse(json).map_err(|why| CallError::invalid("filters", why))?;
    Ok(Some(Arc::new(condition)))
}

/// Refuses an operator in `metadata`, unless a memory that the caller can read has that very value.
pub(super) fn check_equality(
    index: &TenantIndex,
    rows: TenantRows<'_>,
    scope: &Scope,
    metadata: &str,
    now: Millis,
) -> Result<(), CallError> {
    let tags = tags_like_conditions(metadata);
    if tags.is_empty() {
        return Ok(());
    }
    let project = scope.project_key();
    let filter = Filter {
        projects: (!project.is_empty()).then(|| [rows.searched_with(&project), vec![project]].concat()),
        tags,
        state: Also::ScheduledAndClosed.at(now),
        ..Filter::current(now)
    };
    if index
        .by_time(&[], (&filter, rows.permissions()), true, None, 1)
        .is_empty()
    {
        let why = "compares by equality, and no memory has this value; pass operators, AND and OR in 'filters'";
        return Err(CallError::invalid("metadata", why));
    }
    Ok(())
}
