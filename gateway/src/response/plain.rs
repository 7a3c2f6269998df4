//! The plain-text form of a response: its items are lines, and they fill the field `text` in place of the lists.

use serde_json::Value;
use waggle_language::passage::PassageFinder;

use super::{Answer, BYTES_PER_TOKEN, Fitted, Item, Place, Seal, shorten};

/// Lines of a weak result.
const WEAK_LINES_MAX: usize = 3;
/// Room for the last line.
const FOOTER_BYTES: usize = 100;

impl Item {
    pub(crate) fn line(&self) -> &str {
        self.value.as_str().unwrap_or_default()
    }

    /// Its lines, without those that continue a section or a note.
    pub(super) fn hits(&self) -> usize {
        self.line().lines().filter(|line| !line.starts_with(' ')).count()
    }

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
    /// Adds a warning that is about the call and not about its operation.
    pub(crate) fn warn(&mut self, warning: Option<String>) {
        let Some(warning) = warning else { return };
        self.plain
            .iter_mut()
            .for_each(|notes| *notes += &format!("({warning})\n"));
        if let Value::Array(warnings) = self.head.entry("warnings").or_insert(Value::Array(Vec::new())) {
            warnings.push(warning.into());
        }
    }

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

    /// The lines alone take the budget, and the last one says how many are left out.
    pub(super) fn fit_lines(mut self, tokens: usize, seal: Option<Seal<'_>>) -> Fitted {
        let bytes_max = tokens * BYTES_PER_TOKEN;
        let notes = self.plain.get_or_insert_default();
        if notes.len() > bytes_max / 2 {
            *notes = shorten(notes, bytes_max / 2).0 + "\n";
        }
        let titles: usize = self.sections.iter().map(|title| title.len() + "## \n".len()).sum();
        let with_footer = bytes_max.saturating_sub(notes.len() + titles + self.closing.len());
        self.keep_groups_within(bytes_max / 4);
        let mut room = with_footer.saturating_sub(FOOTER_BYTES);
        let first_room = room.min(with_footer.saturating_sub(self.footer(1).len()));
        let mut lines_left = if self.is_weak { WEAK_LINES_MAX } else { usize::MAX };
        if let Some(first) = self.items.first_mut().filter(|first| first.line().len() >= first_room) {
            first.value = format!(
                "{}…",
                shorten(first.line(), first_room.saturating_sub(8))
                    .0
                    .trim_end_matches('…')
            )
            .into();
        }
        let fitting = self.items.iter().take_while(|item| {
            let (bytes, lines) = (item.line().len() + 1, item.hits());
            let fits = lines == 0 || (bytes <= room && lines <= lines_left);
            (room, lines_left) = (room.saturating_sub(bytes), lines_left.saturating_sub(lines));
            fits
        });
        let mut shown = fitting.count();
        let bytes_of = |items: &[Item]| items.iter().map(|item| item.line().len() + 1).sum::<usize>();
        while shown > 1 && bytes_of(&self.items[..shown]) + self.footer(shown).len() > with_footer {
            shown -= 1;
        }
        let has_rest = self.items[shown..].iter().any(|item| item.hits() > 0) && !self.is_best_effort;
        // Only a briefing's further lines are on later pages. A search ends at `max_nodes`.
        self.build(shown, has_rest || (self.more && self.lines_unread > 0), seal)
    }

    pub(super) fn plain_text(&self, items: &[Item]) -> Option<String> {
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
        Some(text)
    }
}
