//! The name of whoever said a message in a group or a team of agents.
//!
//! A turn and the memories from it begin with that name, so every reader, export and peer of any release keeps it, and redaction
//! and erasure reach it. The colon is followed by an en space, which tells a name from text such as "Deadline: Friday".
//! Apply reads this form from format 7 on.

const SEPARATOR: &str = ":\u{2002}";
/// The longest name.
pub const NAME_BYTES_MAX: usize = 128;

/// A text as said by this speaker. It is unchanged without one.
pub fn attributed(name: Option<&str>, words: &str) -> String {
    match name {
        Some(name) => format!("{name}{SEPARATOR}{words}"),
        None => words.to_owned(),
    }
}

/// A caller's name for a speaker, on one line. `None` if it is blank or too long.
pub fn normalised(given: &str) -> Option<String> {
    let parts = given.split(|c: char| c.is_whitespace() || c.is_control());
    let name = parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ");
    (1..=NAME_BYTES_MAX).contains(&name.len()).then_some(name)
}

/// The speaker of a text, and their words.
pub fn split(text: &str) -> (Option<&str>, &str) {
    let start = &text[..text.floor_char_boundary(NAME_BYTES_MAX + SEPARATOR.len())];
    match start.split_once(SEPARATOR) {
        Some((name, _)) if !name.is_empty() && !name.contains('\n') => {
            (Some(name), &text[name.len() + SEPARATOR.len()..])
        }
        _ => (None, text),
    }
}

/// The speaker of a text.
pub fn of(text: &str) -> Option<&str> {
    split(text).0
}

/// A part of a text, with the speaker of the whole.
pub fn part_of(whole: &str, part: &str) -> String {
    attributed(of(whole).filter(|name| of(part) != Some(name)), part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_is_read_back_and_ordinary_text_has_none() {
        for given in [
            "Ben",
            "research_agent",
            "田中 花子",
            "Dr. X: 2",
            "a:\u{2002}b\nc",
            &"é".repeat(64),
        ] {
            let name = normalised(given);
            let text = attributed(name.as_deref(), "Ada:\u{2002}hello");
            assert_eq!(split(&text), (Some(name.unwrap().as_str()), "Ada:\u{2002}hello"));
        }
        assert_eq!(of("Deadline: Friday"), None);
        assert_eq!(normalised(" "), None);
        assert_eq!(normalised(&"x".repeat(129)), None);
    }
}
