//! Chooses how much of an answer its token budget takes.

use serde_json::Value;
use waggle_language::passage::PassageFinder;

use super::cut::{cut_longest, drop_longest_list, keep_only_id};
use super::{Answer, Attached, BYTES_PER_TOKEN, CURSOR_BYTES_PER_ITEM, Fitted, Place, Seal, json_bytes, text};

/// What `truncated`, `next_cursor` and `token_estimate` may take, without the items that a cursor names.
const TAIL_BYTES: usize = 190;
const CURSOR_BYTES_MAX: usize = waggle_config::limits::CURSOR_BYTES_MAX;

impl Answer {
    /// `seal` is None for tools without pages.
    pub(crate) fn fit(mut self, tokens: usize, seal: Option<Seal<'_>>) -> Fitted {
        if let Some(shown) = self.fitted_with.take() {
            return Fitted {
                shown,
                ..self.complete()
            };
        }
        if self.plain.is_some() {
            return self.fit_lines(tokens, seal);
        }
        let bytes_max = tokens * BYTES_PER_TOKEN;
        let mut sizes = self.sizes_up_to(bytes_max);
        if self.is_best_effort {
            sizes.truncate(count_fitting(&sizes, bytes_max, TAIL_BYTES, false));
            self.items.truncate(sizes.len());
        }
        let all = self.items.len();
        let mut shown = count_fitting(&sizes, bytes_max, if seal.is_some() { 40 } else { 0 }, false);
        if shown < all || self.more {
            shown = count_fitting(&sizes, bytes_max, TAIL_BYTES, seal.is_some());
        }
        loop {
            let built = self.build(shown, shown < all || self.more, seal);
            // A page has measured itself, and never too low.
            let estimate = seal.and(built.structured["token_estimate"].as_u64());
            if estimate.is_some_and(|estimate| estimate <= tokens as u64) || built.bytes() <= bytes_max {
                return built;
            }
            match shown {
                0 => return self.cut_head(bytes_max, seal),
                1 => return self.cut_first(bytes_max, seal),
                _ => shown -= 1,
            }
        }
    }

    /// The size of the answer with one item, with two and so on, up to the first that is too large.
    fn sizes_up_to(&self, bytes_max: usize) -> Vec<usize> {
        let empty = self.build(0, false, None);
        let mut structured = json_bytes(&empty.structured);
        let mut written = empty.text.len();
        let mut sizes = Vec::new();
        let mut known_lists: Vec<&str> = self.lists.iter().map(String::as_str).collect();
        let mut waiting: Vec<&Attached> = self.attached.iter().collect();
        let mut ids = Vec::new();
        for item in &self.items {
            let mut add = |list: &'static str, value: &Value| {
                structured += json_bytes(value) + 1;
                written += text::bullet(list, value).len() + 3;
                if !known_lists.contains(&list) {
                    known_lists.push(list);
                    structured += list.len() + 6;
                    written += list.len() + 2;
                }
            };
            match item.place {
                Place::List(list) => add(list, &item.value),
                Place::Section(_) => add("items", &item.value),
            }
            item.also.iter().for_each(|(list, value)| add(list, value));
            ids.extend(item.id);
            waiting.retain(|attached| {
                let ready = attached.needs.met_by(&ids);
                if ready {
                    add(attached.list, &attached.value);
                }
                !ready
            });
            sizes.push(structured.max(written));
            if structured.max(written) > bytes_max {
                break;
            }
        }
        sizes
    }

    /// Only one item is left and it is too large.
    fn cut_first(mut self, bytes_max: usize, seal: Option<Seal<'_>>) -> Fitted {
        let more = self.more || self.items.len() > 1;
        loop {
            let built = self.build(1, more, seal);
            let over = built.bytes().saturating_sub(bytes_max);
            if over == 0 {
                return built;
            }
            let Some(item) = self.items.first_mut() else {
                return self.cut_head(bytes_max, seal);
            };
            // Links and conflicts go before the content does.
            let ids: Vec<[u8; 16]> = item.id.into_iter().collect();
            let link = self.attached.iter().rposition(|attached| attached.needs.met_by(&ids));
            let dropped = if let Some(at) = link {
                self.attached.remove(at);
                true
            } else {
                let fields = item.value.as_object_mut();
                fields.is_some_and(|fields| fields.shift_remove("conflicts").is_some())
            };
            if !dropped
                && !cut_longest(&mut item.value, over, &self.passages)
                && item.also.pop().is_none()
                && !drop_longest_list(&mut item.value)
            {
                return self.cut_head(bytes_max, seal);
            }
            if let Some(fields) = item.value.as_object_mut() {
                fields.insert("content_truncated".into(), true.into());
            }
        }
    }

    /// Last resort: shorten what is always shown.
    fn cut_head(mut self, bytes_max: usize, seal: Option<Seal<'_>>) -> Fitted {
        loop {
            let shown = self.items.len().min(1);
            let built = self.build(shown, self.more || self.items.len() > 1, seal);
            let over = built.bytes().saturating_sub(bytes_max);
            if over == 0 {
                return built;
            }
            let mut head = Value::Object(std::mem::take(&mut self.head));
            let cut = cut_longest(&mut head, over, &PassageFinder::default()) || drop_longest_list(&mut head);
            if let Value::Object(fields) = head {
                self.head = fields;
            }
            if cut {
                self.head.insert("content_truncated".into(), true.into());
            } else if !self.items.first_mut().is_some_and(keep_only_id) {
                // An item is never left out without a cursor that brings it.
                return built;
            }
        }
    }
}

/// How many items fit beside `tail` and a cursor; at least one, which is cut later if it must be.
fn count_fitting(sizes: &[usize], bytes_max: usize, tail: usize, has_cursor: bool) -> usize {
    let cursor_bytes_max = if has_cursor {
        CURSOR_BYTES_MAX.min(bytes_max / 4)
    } else {
        0
    };
    for (at, size) in sizes.iter().enumerate() {
        if size + tail + cursor_bytes_max.min((at + 1) * CURSOR_BYTES_PER_ITEM) > bytes_max {
            return at.max(1);
        }
    }
    sizes.len()
}
