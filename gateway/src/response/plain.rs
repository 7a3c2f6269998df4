//! The plain-text form of a response: its items are lines, and they fill the field `text` in place of the lists.

use serde_json::Value;
use waggle_language::passage::PassageFinder;

use super::{Answer, Item, Place};

impl Item {
    /// The same item as a line. It keeps its place, its name in a cursor and its count.
    pub(crate) fn into_line(self, line: String) -> Self {
        Self {
            value: line.into(),
            also: Vec::new(),
            ..self
        }
    }
}

impl Answer {
    /// Switches to the plain-text form. `notes` precede the items, which must be lines.
    pub(crate) fn make_plain<'a>(&mut self, notes: impl IntoIterator<Item = &'a String>) {
        let notes = notes.into_iter().filter(|note| !note.is_empty());
        self.plain = Some(
            notes
                .map(|note| format!("({})\n", note.replace(char::is_control, " ")))
                .collect(),
        );
        self.attached.clear();
        // A line that exceeds the budget keeps its start, which has its handle.
        self.passages = PassageFinder::default();
    }

    pub(super) fn plain_text(&self, items: &[Item], truncated: bool) -> Option<String> {
        let mut text = self.plain.clone()?;
        let lines = |section: Option<usize>| -> String {
            let is_there = |item: &&Item| match item.place {
                Place::Section(number) => section == Some(number),
                Place::List(_) => section.is_none(),
            };
            let lines = items.iter().filter(is_there).map(|item| &item.value);
            let lines = lines.filter_map(Value::as_str).filter(|line| !line.is_empty());
            lines.flat_map(|line| [line, "\n"]).collect()
        };
        for (number, title) in self.sections.iter().enumerate() {
            let lines = lines(Some(number));
            if !lines.is_empty() {
                text.extend(["## ", title, "\n", &lines]);
            }
        }
        let rest = lines(None);
        if !self.sections.is_empty() && !rest.is_empty() {
            text.push_str("## Turns\n");
        }
        text.push_str(&rest);
        if truncated {
            text.push_str("(more left out)\n");
        }
        Some(text)
    }
}
