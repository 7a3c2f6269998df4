//! Finds a text however it was stored: in any case, wrapping, Unicode normal form or escaping.

use std::borrow::Cow;

use unicode_normalization::UnicodeNormalization as _;

/// Decodings of one text that are searched. Escapes nest, as in JSON inside JSON inside a URL.
const SPELLINGS_MAX: usize = 16;
/// The longest name of a character reference, with its `&` and `;`.
const REFERENCE_BYTES_MAX: usize = 12;
/// A shorter text is sought with its punctuation.
const SENTENCE_BYTES_MIN: usize = 8;

/// A text to erase.
#[derive(Clone, Debug)]
pub struct Literal {
    folded: String,
}

impl Literal {
    /// `None` if the text has no visible character.
    pub fn new(text: &str) -> Option<Self> {
        let whole = fold(text);
        // What is extracted from a sentence lacks its final stop. In a single word, such as a password, punctuation counts.
        let core = Some(trim_punctuation(&whole))
            .filter(|core| (core.contains(' ') && core.len() >= SENTENCE_BYTES_MIN) || is_unspaced_sentence(core));
        let folded = core.unwrap_or(&whole).to_owned();
        (!folded.is_empty()).then_some(Self { folded })
    }

    /// Whether `text` contains it.
    pub fn is_in(&self, text: &str) -> bool {
        any_spelling(text, &|spelling| fold(spelling).contains(&self.folded))
    }

    /// The form in which two spellings of one literal are equal.
    pub fn normalized(&self) -> &str {
        &self.folded
    }

    /// How many characters must match.
    pub fn char_count(&self) -> usize {
        self.folded.chars().count()
    }

    pub(crate) fn count_in(&self, text: &str) -> usize {
        fold(text).matches(&self.folded).count()
    }

    /// Whether `text` is a part of it.
    pub(crate) fn contains(&self, text: &str) -> bool {
        let folded = fold(text);
        let core = trim_punctuation(&folded);
        !core.is_empty() && self.folded.contains(core)
    }

    pub(crate) const fn len(&self) -> usize {
        self.folded.len()
    }
}

/// Long enough to be a sentence in a script that is written without spaces.
pub(crate) fn is_unspaced_sentence(text: &str) -> bool {
    text.chars().filter(|c| c.is_alphabetic() && c.len_utf8() > 2).count() >= 6
}

fn trim_punctuation(text: &str) -> &str {
    text.trim_matches(|c: char| ".,;:!?\"'“”‘’«»。、 ".contains(c))
}

/// Compatibility composition, lower case, single spaces, and no invisible characters.
fn fold(text: &str) -> String {
    let composed: Cow<'_, str> = if text.is_ascii() {
        text.into()
    } else {
        let is_invisible = |c: &char| matches!(c, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}');
        text.chars()
            .filter(|c| !is_invisible(c))
            .nfkc()
            .collect::<String>()
            .into()
    };
    let mut folded = String::with_capacity(composed.len());
    for word in composed.split_whitespace() {
        if !folded.is_empty() {
            folded.push(' ');
        }
        let lower = word.chars().flat_map(char::to_lowercase);
        folded.extend(lower.map(|c| if c == 'ς' { 'σ' } else { c }));
    }
    folded
}

/// Normal form C.
pub fn composed(text: &str) -> String {
    text.nfc().collect()
}

/// Whether `is_match` accepts the text as it is, [`composed`], or with escapes decoded.
pub fn matches_any_form(text: &str, is_match: &dyn Fn(&str) -> bool) -> bool {
    any_spelling(text, &|text| {
        is_match(text) || (!text.is_ascii() && is_match(&composed(text)))
    })
}

/// Each kind of escape is decoded by itself: what looks like another kind may be part of the text that is sought.
fn any_spelling(text: &str, is_match: &dyn Fn(&str) -> bool) -> bool {
    type Decoder = fn(&str) -> String;
    const DECODERS: [(char, Decoder); 4] = [
        ('\\', |text| decode(text, '\\', backslash_escape)),
        ('%', percent_decode),
        ('&', |text| decode(text, '&', character_reference)),
        ('+', form_decode),
    ];
    let mut spellings: Vec<Cow<'_, str>> = vec![text.into()];
    let mut next = 0;
    while let Some(spelling) = spellings.get(next) {
        if is_match(spelling) {
            return true;
        }
        let applicable = DECODERS.iter().filter(|(sign, _)| spelling.contains(*sign));
        let decoded: Vec<String> = applicable.map(|(_, decoder)| decoder(spelling)).collect();
        for spelling in decoded {
            if spellings.len() < SPELLINGS_MAX && spellings.iter().all(|known| *known != spelling) {
                spellings.push(spelling.into());
            }
        }
        next += 1;
    }
    false
}

/// `escape` reads what follows a `sign`, and returns the character with the rest of the text.
fn decode(mut text: &str, sign: char, escape: fn(&str) -> Option<(char, &str)>) -> String {
    let mut decoded = String::with_capacity(text.len());
    while let Some((before, after)) = text.split_once(sign) {
        let (character, rest) = escape(after).unwrap_or((sign, after));
        decoded.push_str(before);
        decoded.push(character);
        text = rest;
    }
    decoded + text
}

/// The character of an escape at the start of a text, with the rest of the text.
pub(super) fn escape_at(text: &str) -> Option<(char, &str)> {
    match text.split_at_checked(1)? {
        ("\\", rest) => backslash_escape(rest),
        ("&", rest) => character_reference(rest),
        ("%", _) => percent_escape(text),
        _ => None,
    }
}

/// One character of UTF-8, each of whose bytes has its own sign.
fn percent_escape(mut text: &str) -> Option<(char, &str)> {
    let mut bytes = Vec::new();
    while bytes.len() < 4 {
        let (byte, rest) = hex(text.strip_prefix('%')?, 2)?;
        bytes.push(u8::try_from(byte).ok()?);
        text = rest;
        if let Ok(decoded) = std::str::from_utf8(&bytes) {
            return Some((decoded.chars().next()?, text));
        }
    }
    None
}

fn hex(text: &str, digits: usize) -> Option<(u32, &str)> {
    let (number, rest) = text.split_at_checked(digits)?;
    let is_hex = number.bytes().all(|byte| byte.is_ascii_hexdigit());
    Some((u32::from_str_radix(number, 16).ok().filter(|_| is_hex)?, rest))
}

/// The escapes of JSON, and those that shells, Markdown and most programming languages add.
fn backslash_escape(text: &str) -> Option<(char, &str)> {
    let mut characters = text.chars();
    let (kind, rest) = (characters.next()?, characters.as_str());
    let (code, rest) = match kind {
        'n' => return Some(('\n', rest)),
        'r' => return Some(('\r', rest)),
        't' => return Some(('\t', rest)),
        'x' => hex(rest, 2)?,
        'U' => hex(rest, 8)?,
        'u' => match hex(rest, 4)? {
            (high @ 0xd800..=0xdbff, rest) => {
                let (low, rest) = hex(rest.strip_prefix("\\u")?, 4)?;
                (0x10000 + ((high - 0xd800) << 10) + low.checked_sub(0xdc00)?, rest)
            }
            plain => plain,
        },
        _ => return (kind.is_ascii_punctuation() || kind == ' ').then_some((kind, rest)),
    };
    Some((char::from_u32(code)?, rest))
}

fn character_reference(text: &str) -> Option<(char, &str)> {
    let end = text.bytes().take(REFERENCE_BYTES_MAX).position(|byte| byte == b';')?;
    let (name, rest) = (text.get(..end)?, text.get(end + 1..)?);
    let character = match name {
        "amp" => '&',
        "lt" => '<',
        "gt" => '>',
        "quot" => '"',
        "apos" => '\'',
        "nbsp" => ' ',
        _ => {
            let number = name.strip_prefix('#')?;
            let (digits, radix) = number
                .strip_prefix(['x', 'X'])
                .map_or((number, 10), |digits| (digits, 16));
            char::from_u32(u32::from_str_radix(digits, radix).ok()?)?
        }
    };
    Some((character, rest))
}

/// In a form, one plus stands between two words. Others, as in `C++` or `a + b`, stay.
fn form_decode(text: &str) -> String {
    let is_word = |c: char| c != '+' && !c.is_whitespace();
    let decoded = text.char_indices().map(|(at, c)| {
        let (before, rest) = text.split_at(at);
        let is_space = c == '+' && before.ends_with(is_word) && rest.chars().nth(1).is_some_and(is_word);
        if is_space { ' ' } else { c }
    });
    decoded.collect()
}

fn percent_decode(mut text: &str) -> String {
    let mut bytes = Vec::with_capacity(text.len());
    while let Some((before, after)) = text.split_once('%') {
        let (byte, rest) = hex(after, 2).unwrap_or((u32::from(b'%'), after));
        bytes.extend(before.bytes().chain(u8::try_from(byte).ok()));
        text = rest;
    }
    bytes.extend(text.bytes());
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_found_in_every_stored_form() {
        for (sought, stored) in [
            ("CORP\\name", r#"{"login":"CORP\\name"}"#),
            ("line one\nline two", r#"{"a":"{\"b\":\"line one\\r\\nline two\"}"}"#),
            ("say \"hi\" now", r#"{"a":"say \"hi\" now"}"#),
            ("Zoë Ångström", "zoe\u{308} A\u{30a}ngstro\u{308}m"),
            ("Zoe\u{308}y", r"Zo\u00EBy"),
            ("pin 🔑 one", r"pin \ud83d\udd11 one"),
            ("p@ss wörd", "https://x/?q=p%40ss+w%C3%B6rd"),
            ("100%41", r#"{"a":"\"100%41"}"#),
            ("R&D <plan>", "R&amp;D &lt;plan&#x3e;"),
            ("my_secret*", r"my\_secret\*"),
            ("ＡＢＣ１２３", "abc\u{200b}123"),
            ("ΟΔΟΣ", "οδος"),
            ("We chose Kafka.", "We chose Kafka"),
            ("金曜日に発表します。", "金曜日に発表します"),
        ] {
            assert!(Literal::new(sought).unwrap().is_in(stored), "{sought} in {stored}");
        }
    }

    #[test]
    fn similar_texts_are_not_found() {
        for (sought, stored) in [
            ("CORP\\name", "Corp America"),
            ("test!", "run the test"),
            ("Jose", "Jose\u{301}"),
            ("C developer", "a C++ developer"),
            ("\"s i\"", "this item"),
        ] {
            assert!(!Literal::new(sought).unwrap().is_in(stored), "{sought} in {stored}");
        }
        assert!(Literal::new("\u{200b} \u{feff}").is_none());
    }

    #[test]
    fn broken_escapes_stay_as_they_are() {
        for stored in [r"\", r"\u12", r"\ud83d\u0041", "%", "%é1", "&#99999999;", "&é"] {
            assert!(Literal::new(stored).unwrap().is_in(&format!("a {stored}")), "{stored}");
        }
    }
}
