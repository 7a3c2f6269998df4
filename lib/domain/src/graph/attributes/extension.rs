//! The attributes that no released tag can express. Needs format 6.
//!
//! In a stored list, each is an entry `\0key=value`, which no caller can write. Rows, exports and peers get the entries apart from
//! the tags, through [`split`] and [`join`]. A key that this release does not know is kept.

/// A caller's tag that is spelled like an attribute.
pub(super) const OWN_TAG: &str = "tag";
/// In the split form only: such a tag, where the memory has that attribute too.
const SHARED_TAG: &str = "shared_tag";
const KEY_BYTES_MAX: usize = 32;

/// The entry of a key and a value.
pub fn entry(key: &str, value: &str) -> String {
    format!("\0{key}={value}")
}

/// The key and the value of an entry. `None` for a tag.
pub fn parse(stored: &str) -> Option<(&str, &str)> {
    stored.strip_prefix('\0')?.split_once('=')
}

/// Whether a list has an entry, and so needs format 6.
pub fn is_in(stored: &[String]) -> bool {
    stored.iter().any(|one| parse(one).is_some())
}

/// What somebody wrote: a tag, or the value of an entry. That of an entry with an invalid key is all of it, which no check accepts.
pub fn text(stored: &str) -> &str {
    let is_key = |key: &str| {
        (1..=KEY_BYTES_MAX).contains(&key.len())
            && key.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
    };
    parse(stored)
        .filter(|(key, _)| is_key(key))
        .map_or(stored, |(_, value)| value)
}

/// Changes the [`text`] of a tag or an entry, as redaction does.
pub fn edit_text<T>(stored: &mut String, edit: impl FnOnce(&mut String) -> T) -> T {
    let mut own = stored.split_off(stored.len() - text(stored).len());
    let result = edit(&mut own);
    stored.push_str(&own);
    result
}

/// The tags that a release before format 6 would have stored, and that every client sees.
pub fn visible(stored: &[String]) -> Vec<String> {
    let shown = stored.iter().filter_map(|one| match parse(one) {
        Some((key, value)) => (key == OWN_TAG).then_some(value),
        None => Some(one),
    });
    let mut tags: Vec<String> = shown.map(str::to_owned).collect();
    if is_in(stored) {
        tags.sort();
        tags.dedup();
    }
    tags
}

/// The [`visible`] tags, and the extension as sorted keys and values.
pub fn split(stored: &[String]) -> (Vec<String>, Vec<(String, String)>) {
    let pair = |(key, value): (&str, &str)| {
        let is_shared = key == OWN_TAG && stored.iter().any(|one| one == value);
        (if is_shared { SHARED_TAG } else { key }.to_owned(), value.to_owned())
    };
    let mut extension: Vec<(String, String)> = stored.iter().filter_map(|one| parse(one)).map(pair).collect();
    extension.sort();
    extension.dedup();
    (visible(stored), extension)
}

/// The reverse of [`split`]. A caller's tag that somebody has removed from `tags` stays removed.
pub fn join(mut tags: Vec<String>, extension: impl IntoIterator<Item = (String, String)>) -> Vec<String> {
    // Released code refuses a tag with a NUL, so it must stay invalid instead of becoming an entry.
    for tag in tags.iter_mut().filter(|tag| parse(tag).is_some()) {
        tag.insert(0, ' ');
    }
    let (mut entries, mut own) = (Vec::new(), Vec::new());
    for (key, value) in extension {
        let is_tag = key == OWN_TAG || key == SHARED_TAG;
        if !is_tag || tags.contains(&value) {
            entries.push(entry(if is_tag { OWN_TAG } else { &key }, &value));
        }
        own.extend((key == OWN_TAG).then_some(value));
    }
    if !entries.is_empty() {
        tags.retain(|tag| !own.contains(tag));
        tags.extend(entries);
        tags.sort();
        tags.dedup();
    }
    tags
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> Vec<String> {
        text.split(' ').map(|one| one.replace('$', "\0")).collect()
    }

    #[test]
    fn a_list_is_the_same_after_a_split_and_a_join() {
        let stored = list("$folder=a=b $later_key=x $tag=curated $tag=todo billing todo");
        let (tags, extension) = split(&stored);
        assert_eq!(tags, ["billing", "curated", "todo"]);
        let keys: Vec<&str> = extension.iter().map(|(key, _)| key.as_str()).collect();
        assert_eq!(keys, ["folder", "later_key", "shared_tag", "tag"]);
        assert_eq!(join(tags, extension.clone()), stored);
        assert_eq!(
            join(list("billing"), extension),
            list("$folder=a=b $later_key=x billing")
        );
    }

    #[test]
    fn a_list_of_an_earlier_format_keeps_its_order() {
        let stored = list("b a a");
        assert_eq!(split(&stored), (stored.clone(), Vec::new()));
        assert_eq!(join(stored.clone(), []), stored);
    }

    #[test]
    fn neither_a_tag_nor_a_bad_key_makes_a_valid_entry() {
        let forged = join(list("$audience=team"), []);
        assert!(!is_in(&forged) && text(&forged[0]).contains('\0'));
        assert!(text(&entry("Not a key", "x")).contains('\0'));
    }

    #[test]
    fn an_edit_reaches_the_value_alone() {
        let mut stored = list("$folder=folder folder");
        for one in &mut stored {
            edit_text(one, |text| *text = text.replace("folder", "[masked]"));
        }
        assert_eq!(stored, list("$folder=[masked] [masked]"));
    }
}
