//! The few properties of CSS that change what a text says. Google Docs sets them by classes, and other editors on the element.

use std::collections::HashMap;

use crate::styles::{Look, Position};

pub(super) fn look(declarations: &str) -> Look {
    let mut look = Look::default();
    for declaration in declarations.split(';') {
        let Some((name, written)) = declaration.split_once(':') else {
            continue;
        };
        let value = written.replace("!important", "").trim().to_ascii_lowercase();
        match name.trim().to_ascii_lowercase().as_str() {
            "display" => look.is_hidden = Some(value == "none"),
            "visibility" if value == "hidden" || value == "collapse" => look.is_hidden = Some(true),
            "text-decoration" | "text-decoration-line" => look.is_struck = Some(value.contains("line-through")),
            "vertical-align" => look.position = Some(Position::named(&value)),
            "font-family" => {
                let first = written.split(',').next().unwrap_or_default();
                look.font = Some(first.trim().trim_matches(['"', '\'']).to_owned());
            }
            _ => {}
        }
    }
    look
}

/// The rules of a page's own style sheets whose selector is a class, with or without a tag.
#[derive(Default)]
pub(super) struct Classes {
    /// Each with the number of its last rule, because a later one wins.
    by_selector: HashMap<String, (usize, Look)>,
    rules: usize,
}

impl Classes {
    pub(super) fn add(&mut self, sheet: &str) {
        let mut pieces = sheet.split("/*");
        let mut plain = pieces.next().unwrap_or_default().to_owned();
        plain.extend(pieces.filter_map(|piece| Some(piece.split_once("*/")?.1)));
        // Rules inside another, such as those for a printer or a phone, do not count.
        let mut depth = 0_usize;
        for rule in plain.replace("<!--", "").split('}') {
            let opened = rule.matches('{').count();
            if let Some((selectors, declarations)) = rule.split_once('{').filter(|_| depth == 0 && opened == 1) {
                let look = look(declarations);
                self.rules += 1;
                for selector in selectors.rsplit(';').next().unwrap_or_default().split(',') {
                    let (number, known) = self.by_selector.entry(selector.trim().to_owned()).or_default();
                    *known = look.clone().over(known);
                    *number = self.rules;
                }
            }
            depth = (depth + opened).saturating_sub(1);
        }
    }

    pub(super) fn look(&self, tag: &str, classes: &str) -> Look {
        let mut found = Vec::new();
        for class in classes.split_whitespace() {
            found.extend(self.by_selector.get(&format!(".{class}")));
            found.extend(self.by_selector.get(&format!("{tag}.{class}")));
        }
        found.sort_by_key(|(number, _)| *number);
        let mut look = Look::default();
        for (_, later) in found {
            look = later.clone().over(&look);
        }
        look
    }
}
