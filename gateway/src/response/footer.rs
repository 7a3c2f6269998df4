//! The last lines of the plain-text form, which say what was left out and how to get it. An agent that counts from a list must know
//! whether that is whole.

use super::{Answer, Count, Item, NOTICE};
use crate::model::time;

#[derive(Clone, Debug, Default)]
pub(crate) enum Extent {
    /// The lines that exist are known, as in a briefing.
    #[default]
    Lines,
    /// Nearly everything matches a question a little, so a count of further hits would mean nothing.
    BestMatches,
    List {
        total: usize,
        /// Such as "12 notes and 3 messages".
        parts: String,
        /// Its items are in the order of time, so that `until` can continue it.
        is_by_time: bool,
    },
}

/// Many similar memories, of which the reply may show only some.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub(crate) size: usize,
    /// Those that are among the items.
    pub(crate) members: Vec<[u8; 16]>,
    /// Follows its size in a sentence, and says how to get the rest.
    pub(crate) what: String,
}

impl Group {
    fn line(&self, shown: usize) -> String {
        format!(
            "(Shown: {shown} of {} {})\n",
            self.size,
            self.what.replace(char::is_control, " ")
        )
    }
}

impl Answer {
    /// A list's total covers the groups that get no line.
    pub(super) fn keep_groups_within(&mut self, mut room: usize) {
        self.groups.retain(|group| {
            let left = room.checked_sub(group.line(group.size).len());
            room = left.unwrap_or(room);
            left.is_some()
        });
    }

    pub(super) fn footer(&self, shown: usize) -> String {
        let (shown, rest) = self.items.split_at(shown.min(self.items.len()));
        let beyond = usize::from(self.beyond.nodes) + usize::from(self.beyond.turns);
        let left = self.lines_unread + beyond + rest.iter().map(Item::hits).sum::<usize>();
        if shown.is_empty() && left == 0 {
            return String::new();
        }
        let is_cut = left > 0 || self.more;
        let advice = match &self.extent {
            Extent::List {
                total,
                parts,
                is_by_time,
            } => {
                let lacking = total.saturating_sub(shown.iter().map(Item::hits).sum());
                if is_cut {
                    let how = if *is_by_time {
                        self.how_to_continue(shown, rest).unwrap_or_default()
                    } else if self.is_news {
                        ", or list one project, one writer or a shorter period".to_owned()
                    } else {
                        String::new()
                    };
                    format!(
                        "; the list has {parts}, and lacks {} here: raise token_budget{how}",
                        lacking.max(1)
                    )
                } else if self.is_news && lacking > 0 {
                    format!("; the list has {parts}, and lacks {lacking} here")
                } else {
                    format!("; the list is whole: {parts}")
                }
            }
            _ if !is_cut => String::new(),
            Extent::BestMatches if self.is_weak => String::new(),
            Extent::BestMatches => {
                "; these are the best matches, and a larger token_budget adds weaker ones".to_owned()
            }
            Extent::Lines => format!("; {left} more lines need a larger token_budget"),
        };
        let mut footer = String::new();
        for group in &self.groups {
            let is_member = |item: &&Item| item.id.is_some_and(|id| group.members.contains(&id));
            let count = shown.iter().filter(is_member).count();
            if (1..group.size).contains(&count) {
                footer += &group.line(count);
            }
        }
        format!("{footer}({NOTICE}{advice})")
    }

    fn how_to_continue(&self, shown: &[Item], rest: &[Item]) -> Option<String> {
        let last = shown.last()?;
        // `until` would list the same notes first again.
        if self.is_news && last.count == Count::Node && rest.first().is_some_and(|next| next.count == Count::Turn) {
            return Some(", or repeat with retrieval_mode replay and a blank query for the messages".to_owned());
        }
        // If all lines have one time, the list would start again where it did.
        let mut alike = shown.iter().filter(|item| !self.is_news || item.count == last.count);
        let has_moved_on = alike.any(|item| item.said_at > last.said_at);
        has_moved_on.then(|| format!(", or repeat with until {} for older lines", time(last.said_at)))
    }
}
