//! From the tags and attributes of a request to the list that is stored.

use waggle_config::limits::{TAG_BYTES_MAX, TAGS_MAX};
use waggle_domain::graph::attributes::{Annotated, MemoryAttributes, extension, tags};
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::import::check;
use waggle_proto::wire::TagList;

use crate::error::CallError;

/// The list of a new memory.
pub(super) fn of_new(given: Vec<String>, attributes: Option<TagList>) -> Result<Vec<String>, CallError> {
    let Some(attributes) = attributes else {
        return checked(given, &[]);
    };
    let (own, attributes) = apart(given, attributes)?;
    let own = checked(own, &[])?;
    Ok(own.iter().map(|tag| tags::of_caller(tag)).chain(attributes).collect())
}

/// The list that replaces that of `memory`.
pub(super) fn replacing(
    memory: &Memory,
    given: Vec<String>,
    attributes: Option<TagList>,
) -> Result<Vec<String>, CallError> {
    let (own, added) = match attributes {
        Some(attributes) => apart(given, attributes).map(|(own, added)| (own, Some(added)))?,
        None => (given, None),
    };
    let own = checked(own, &memory.visible_tags())?;
    let all = tags::replaced(&memory.stored_tags_without_facts(), &own, added.as_deref());
    if all.len() > check::TAGS_MAX {
        let why = format!("{} tags and attributes; at most {}", all.len(), check::TAGS_MAX);
        return Err(CallError::invalid("tags", why));
    }
    Ok(all)
}

/// The caller's tags without the attributes that a gateway repeats among them, and the attributes.
fn apart(
    mut given: Vec<String>,
    TagList { tags: attributes }: TagList,
) -> Result<(Vec<String>, Vec<String>), CallError> {
    let is_valid = |text: &str| text.len() <= MemoryAttributes::PLACE_BYTES_MAX && !text.contains('\0');
    if attributes.len() > TAGS_MAX || !attributes.iter().all(|one| is_valid(extension::text(one))) {
        let why = format!(
            "at most {TAGS_MAX}, each of at most {} bytes and without NUL",
            MemoryAttributes::PLACE_BYTES_MAX
        );
        return Err(CallError::invalid("attributes", why));
    }
    for attribute in &attributes {
        if let Some(at) = given.iter().rposition(|tag| tag == attribute) {
            given.remove(at);
        }
    }
    Ok((given, attributes))
}

/// Trimmed and without doubles. Merges and imports may have given a memory more and longer tags, so the limits spare `known`.
fn checked(given: Vec<String>, known: &[String]) -> Result<Vec<String>, CallError> {
    let new = given.iter().filter(|tag| !known.contains(tag)).count();
    if new > TAGS_MAX {
        return Err(CallError::invalid("tags", format!("{new} tags; at most {TAGS_MAX}")));
    }
    let mut checked = Vec::new();
    for tag in given {
        let is_known = known.contains(&tag);
        let tag = if is_known { tag } else { tag.trim().to_owned() };
        if !is_known && (tag.is_empty() || tag.len() > TAG_BYTES_MAX || tag.contains('\0')) {
            return Err(CallError::invalid(
                "tags",
                format!("each tag has 1 to {TAG_BYTES_MAX} bytes and no NUL"),
            ));
        }
        if !checked.contains(&tag) {
            checked.push(tag);
        }
    }
    Ok(checked)
}
