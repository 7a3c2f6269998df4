//! The looks of text that carry its meaning, and how styles pass them on.

use std::collections::HashMap;

/// A longer chain of styles is a loop.
const ANCESTORS_MAX: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Position {
    Normal,
    Raised,
    Lowered,
}

impl Position {
    /// By the words of Office, OpenDocument and CSS.
    pub(crate) fn named(name: &str) -> Self {
        if name.starts_with("super") {
            Self::Raised
        } else if name.starts_with("sub") {
            Self::Lowered
        } else {
            Self::Normal
        }
    }

    /// By an offset from the line.
    pub(crate) fn at(offset: &str) -> Self {
        let number = offset.split(['%', ' ']).next().unwrap_or_default();
        match number.parse::<f64>() {
            Ok(number) if number > 0.0 => Self::Raised,
            Ok(number) if number < 0.0 => Self::Lowered,
            _ => Self::named(offset),
        }
    }
}

/// What is `None` comes from a style, or from the text around it.
#[derive(Clone, Default)]
pub(crate) struct Look {
    pub(crate) is_hidden: Option<bool>,
    pub(crate) is_struck: Option<bool>,
    pub(crate) position: Option<Position>,
    pub(crate) font: Option<String>,
}

impl Look {
    pub(crate) fn over(self, below: &Self) -> Self {
        Self {
            is_hidden: self.is_hidden.or(below.is_hidden),
            is_struck: self.is_struck.or(below.is_struck),
            position: self.position.or(below.position),
            font: self.font.or_else(|| below.font.clone()),
        }
    }

    /// The characters that a reader sees: 10⁶ is not 106, and a "ü" in Wingdings is a tick.
    pub(crate) fn shown(&self, text: &str) -> String {
        let font = self.font.as_deref().unwrap_or_default();
        let shifted = match self.position {
            Some(Position::Raised) => "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻⁼",
            Some(Position::Lowered) => "₀₁₂₃₄₅₆₇₈₉₊₋₋₌",
            _ => "",
        };
        let mut shown = String::new();
        for written in text.chars() {
            let character = symbol(font, written);
            shown.push(translate(character, "0123456789+-−=", shifted).unwrap_or(character));
        }
        shown
    }
}

fn translate(character: char, from: &str, to: &str) -> Option<char> {
    to.chars().nth(from.chars().position(|one| one == character)?)
}

/// These fonts draw signs in the place of letters. Office may move their codes to U+F000 and up.
fn symbol(font: &str, written: char) -> char {
    let (from, to) = match font {
        "Wingdings" => (
            "\u{a8}opqrxý\u{fe}üûln\u{a7}\u{9f}\u{a1}JKLßàáâçèéêïðØ()*",
            "☐☐☐☐☐☒☒☑✓✗●■▪•○☺😐☹←→↑↓←→↑↓⇦⇨➢☎✆✉",
        ),
        "Wingdings 2" => ("\u{a3}*OPQRST\u{97}\u{98}\u{99}", "☐☐✗✓☒☑☒☒•●○"),
        "Webdings" => ("arcgn", "✓✗☐■●"),
        "Symbol" => (
            "abcdefghiklmnpqrstuwxyzDFGLPQSWY-\u{a3}\u{b3}\u{b4}\u{b8}\u{b9}\u{bb}\u{a5}\u{ac}\u{ae}\u{ad}\u{af}\u{ab}\u{b7}ÖÞÒÓÔâãäå",
            "αβχδεφγηικλμνπθρστυωξψζΔΦΓΛΠΘΣΩΨ−≤≥×÷≠≈∞←→↑↓↔•√⇒®©™®©™∑",
        ),
        _ => return written,
    };
    let code = u32::from(written);
    let is_moved = (0xf020..=0xf0ff).contains(&code);
    if !is_moved && code > 0xff {
        return written;
    }
    let plain = char::from(code as u8);
    match translate(plain, from, to) {
        Some(sign) => sign,
        None if plain.is_whitespace() || (font == "Symbol" && plain <= '±') => plain,
        None => char::REPLACEMENT_CHARACTER,
    }
}

/// A file's named styles.
#[derive(Default)]
pub(crate) struct Styles {
    /// Each with the name of its parent.
    all: HashMap<String, (Look, String)>,
}

impl Styles {
    pub(crate) fn add(&mut self, name: &str, look: Look, parent: &str) {
        if !name.is_empty() {
            self.all.insert(name.to_owned(), (look, parent.to_owned()));
        }
    }

    pub(crate) fn look(&self, name: &str) -> Look {
        let mut look = Look::default();
        let mut next = name;
        for _ in 0..ANCESTORS_MAX {
            let Some((own, parent)) = self.all.get(next) else { break };
            look = look.over(own);
            next = parent;
        }
        look
    }
}
