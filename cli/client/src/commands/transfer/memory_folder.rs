//! The folder in which a coding client keeps its own memory. Its notes have a type, and those about the person are not the team's.

/// It lists the notes, and so repeats what each is about.
const INDEX: &str = "MEMORY.md";

/// `user`, `feedback` or another type, if the front matter is that of such a note.
fn type_of(text: &str) -> Option<&str> {
    let mut lines = text.trim_start_matches('\u{feff}').lines();
    if lines.next()?.trim_end() != "---" {
        return None;
    }
    let front = Vec::from_iter(lines.take_while(|line| line.trim_end() != "---"));
    let kind = front.iter().find_map(|line| line.trim_start().strip_prefix("type:"))?;
    let is_described = front.iter().any(|line| line.starts_with("description:"));
    is_described.then(|| kind.trim().trim_matches(['"', '\'']))
}

/// What an import makes of the notes of one folder.
#[derive(Default)]
pub(super) struct MemoryFolder {
    has_typed_notes: bool,
    /// The paths of the notes that become rules. A client files some of a person's tastes as such.
    pub(super) rules: Vec<String>,
}

impl MemoryFolder {
    /// Returns why a note is left out. The index must come after the notes.
    pub(super) fn screen(&mut self, path: &str, text: &str) -> Option<&'static str> {
        let kind = type_of(text);
        self.has_typed_notes |= matches!(kind, Some("user" | "feedback" | "project" | "reference"));
        match kind {
            Some("user") => {
                return Some("is a coding client's note about you; import it alone with --project .personal");
            }
            Some("feedback") => self.rules.push(path.to_owned()),
            _ => {}
        }
        (self.has_typed_notes && is_index(path)).then_some("is a coding client's index of its notes")
    }
}

pub(super) fn is_index(path: &str) -> bool {
    path.rsplit('/').next() == Some(INDEX)
}
