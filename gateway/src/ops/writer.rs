//! Finds whom the argument `by` names.

use waggle_language::text::word_terms;

use super::people::{authors_named, authors_of};
use super::prelude::*;

const CALLER: &str = "me";

/// `None` for a blank name. An unknown one is no error, so that nobody learns more than their search shows.
pub(super) async fn named(cx: &Context<'_>, name: &str) -> Result<Option<wire::Writer>, Fault> {
    let name = name.trim();
    if name.is_empty() {
        return Ok(None);
    }
    // An application's keys speak for all of its end users, who learn no employee's name.
    if cx.caller.identity.end_user.is_some() {
        return Err(Fault::validation(
            "by",
            "an end user's search has no writers; leave it out",
        ));
    }
    if name.eq_ignore_ascii_case(CALLER) {
        let person = cx.caller.identity.owner.as_ref().map(|owner| owner.id.clone());
        let mut authors = authors_of(cx, &cx.caller.tenant, person).await?;
        authors.extend(cx.caller.authors().cloned());
        let owner = cx.caller.identity.owner.as_ref();
        return Ok(Some(wire::Writer {
            authors,
            name: owner.map(|owner| owner.name.clone()).unwrap_or_default(),
        }));
    }
    // A line adds the start of an ID to a name that two people have.
    let with_id = name.strip_suffix(')').and_then(|rest| rest.rsplit_once(" ("));
    let is_exact = |other: &str, id: &str| {
        other.to_lowercase() == name.to_lowercase()
            || with_id.is_some_and(|(own, start)| own == other && id.starts_with(start))
    };
    let mut authors = authors_named(cx, is_exact).await?;
    let words = word_terms(name);
    if authors.is_empty() && !words.is_empty() {
        authors = authors_named(cx, |other, _| words.is_subset(&word_terms(other))).await?;
    }
    // A line shows a key that belongs to nobody by its author.
    authors.push(name.to_owned());
    Ok(Some(wire::Writer {
        authors,
        name: name.to_owned(),
    }))
}
