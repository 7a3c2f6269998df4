//! The few properties of CSS that change what a text says. Google Docs sets them by classes, and other editors on the element.

use std::collections::{HashMap, HashSet};

use crate::styles::{Look, Position};

/// Whether an element's own text has no size, or is transparent.
pub(super) fn is_invisible(declarations: &str) -> bool {
    let declarations = declarations.replace("!important", "").to_ascii_lowercase();
    let mut pairs = declarations.split(';').filter_map(|one| one.split_once(':'));
    pairs.any(|(name, value)| matches!(name.trim(), "opacity" | "font-size") && is_zero(value.trim()))
}

fn is_zero(value: &str) -> bool {
    let number = value.trim_end_matches(|one: char| one.is_ascii_alphabetic() || one == '%');
    !number.is_empty() && number.bytes().all(|byte| byte == b'0' || byte == b'.')
}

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

/// Whether the rules in a block with this start hold on every screen.
fn always_applies(prelude: &str) -> bool {
    let prelude = prelude.trim().to_ascii_lowercase();
    if let Some(media) = prelude.strip_prefix("@media") {
        let is_screen = |query: &str| matches!(query.trim().trim_start_matches("only "), "screen" | "all");
        return media.split(',').any(is_screen);
    }
    prelude.starts_with("@layer") || prelude.starts_with("@supports (")
}

/// The rules of a page's own style sheets whose selector is a class, with or without a tag.
#[derive(Default)]
pub(super) struct Classes {
    /// Each with the number of its last rule, because a later one wins.
    by_selector: HashMap<String, (usize, Look)>,
    rules: usize,
    /// The classes that a more specific rule shows, or one for some screens. A reader can open such a tab, so they hide nothing.
    shown: HashSet<String>,
    /// In their order, whatever their selector.
    pub(super) display_rules: Vec<super::hidden::Rule>,
}

impl Classes {
    pub(super) fn add(&mut self, sheet: &str) {
        let mut pieces = sheet.split("/*");
        let mut plain = pieces.next().unwrap_or_default().to_owned();
        plain.extend(pieces.filter_map(|piece| Some(piece.split_once("*/")?.1)));
        // For each open block, whether its rules apply only at times, such as for a printer or a phone.
        let mut blocks = Vec::new();
        for rule in plain.replace("<!--", "").split('}') {
            let Some((before, declarations)) = rule.rsplit_once('{') else {
                blocks.pop();
                continue;
            };
            let mut preludes = Vec::from_iter(before.split('{').filter_map(|text| text.rsplit(';').next()));
            let selectors = preludes.pop().unwrap_or_default();
            blocks.extend(preludes.into_iter().map(|prelude| !always_applies(prelude)));
            let is_conditional = blocks.contains(&true);
            let look = look(declarations);
            if !is_conditional {
                self.rules += 1;
                for selector in selectors.split(',') {
                    let (number, known) = self.by_selector.entry(selector.trim().to_owned()).or_default();
                    *known = look.clone().over(known);
                    *number = self.rules;
                }
            }
            let Some(hides) = look.is_hidden else { continue };
            if !hides {
                self.note_shown(selectors, is_conditional);
            }
            for selector in selectors.split(',') {
                self.display_rules.push(super::hidden::Rule {
                    selector: Vec::from_iter(selector.split_whitespace()).join(" "),
                    hides,
                    is_conditional,
                });
            }
        }
    }

    fn note_shown(&mut self, selectors: &str, is_conditional: bool) {
        let is_name = |one: char| one.is_alphanumeric() || one == '-' || one == '_';
        for selector in selectors.split(',').map(str::trim) {
            // Between two rules for just one class, the later one decides.
            let is_plain = selector.strip_prefix('.').is_some_and(|name| name.chars().all(is_name));
            let subject = selector.rsplit([' ', '>', '+', '~']).next().unwrap_or_default();
            for class in subject.split('.').skip(1).filter(|_| is_conditional || !is_plain) {
                self.shown
                    .insert(class.chars().take_while(|one| is_name(*one)).collect());
            }
        }
    }

    pub(super) fn look(&self, tag: &str, classes: &str) -> Look {
        let mut found = Vec::new();
        for class in classes.split_whitespace() {
            for selector in [format!(".{class}"), format!("{tag}.{class}")] {
                let Some((number, look)) = self.by_selector.get(&selector) else {
                    continue;
                };
                let is_hidden = look
                    .is_hidden
                    .filter(|is_hidden| !is_hidden || !self.shown.contains(class));
                found.push((
                    number,
                    Look {
                        is_hidden,
                        ..look.clone()
                    },
                ));
            }
        }
        found.sort_by_key(|(number, _)| **number);
        let mut look = Look::default();
        for (_, later) in found {
            look = later.over(&look);
        }
        look
    }
}
