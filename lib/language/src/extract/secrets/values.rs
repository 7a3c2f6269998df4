//! Reading a value, and telling a secret from a reference, a placeholder, code or prose.

use super::is_mark;
use super::names::{Name, Strength, is_listed};

/// The part of a value that decides. A longer secret is masked to its end.
pub(super) const JUDGED_BYTES_MAX: usize = 256;

/// Types, keywords and states, which stand where a value would.
const NOT_VALUES: &str = "string str text bytes boolean bool number integer int object array varchar char any unknown true \
                          false null nil none undefined yes empty unset required optional missing invalid expired incorrect \
                          wrong hidden redacted masked removed enabled disabled default self this await async yield new \
                          function lambda write read include omit error failed todo example placeholder same value input";

/// How a value stands in its text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Written {
    /// In quotes or tags.
    Quoted,
    /// `name=value`, or the rest of a line of settings.
    Setting,
    /// Among other words, where it may be code or prose.
    Loose,
}

/// A value at the start of a text.
pub(super) struct Value<'a> {
    /// The text from its first character on.
    pub(super) from: &'a str,
    /// At most [`JUDGED_BYTES_MAX`] of it.
    pub(super) text: &'a str,
    /// The closing quote, with its backslashes.
    pub(super) quote: &'a str,
}

pub(super) fn head(text: &str, bytes_max: usize) -> &str {
    text.get(..text.floor_char_boundary(bytes_max)).unwrap_or_default()
}

/// The quote that opens `text`, with the backslashes of any depth of JSON before it.
pub(super) fn opening_quote(text: &str) -> Option<&str> {
    let backslashes = text.bytes().take(8).take_while(|byte| *byte == b'\\').count();
    let rest = text.get(backslashes..)?;
    let quote = ["\"\"\"", "'''", "\"", "'", "`"]
        .into_iter()
        .find(|quote| rest.starts_with(quote))?;
    text.get(..backslashes + quote.len())
}

impl<'a> Value<'a> {
    pub(super) fn read(text: &'a str) -> Self {
        let quote = opening_quote(text).unwrap_or_default();
        let from = text.get(quote.len()..).unwrap_or_default();
        let window = head(from, JUDGED_BYTES_MAX);
        let line = window.split('\n').next().unwrap_or_default();
        let is_escaped = |at: usize| {
            line.get(..at)
                .is_some_and(|before| before.ends_with('\\') && !before.ends_with("\\\\"))
        };
        let closing = line.match_indices(quote).map(|(at, _)| at).find(|at| !is_escaped(*at));
        match closing.filter(|_| !quote.is_empty()) {
            Some(end) => Self {
                from,
                text: head(from, end),
                quote,
            },
            None => Self {
                from,
                text: bare(window),
                quote: "",
            },
        }
    }

    /// Its whole length.
    pub(super) fn len(&self) -> usize {
        if self.quote.is_empty() && self.text.len() + 8 >= JUDGED_BYTES_MAX {
            bare(self.from).len()
        } else {
            self.text.len()
        }
    }

    pub(super) fn after(&self) -> &'a str {
        self.from.get(self.text.len() + self.quote.len()..).unwrap_or_default()
    }
}

/// A value without quotes. Passwords contain `&`, `;` and `,`, so these end it only before the next setting.
fn bare(text: &str) -> &str {
    let starts_setting = |rest: &str| {
        let rest = head(rest, 40);
        let after = rest.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "_-. ".contains(c));
        after.len() < rest.len() && after.starts_with('=')
    };
    let ends = |(at, c): &(usize, char)| {
        let rest = text.get(at + c.len_utf8()..).unwrap_or_default();
        c.is_whitespace()
            || matches!(c, '"' | '\'' | '`' | '，' | '。')
            || (*c == '\\' && rest.starts_with(['n', 'r', '"', '\\']))
            || (*c == '<' && rest.starts_with('/'))
            || (matches!(c, '&' | ';' | ',') && starts_setting(rest))
    };
    let value = head(text, text.char_indices().find(ends).map_or(text.len(), |(at, _)| at));
    let mut value = value.trim_end_matches([',', ';', '.', '?', ':']);
    for (open, close) in [('{', '}'), ('(', ')'), ('[', ']')] {
        if !value.contains(open) {
            value = value.trim_end_matches(close);
        }
    }
    value
}

fn is_identifier(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

/// Letters with digits.
pub(super) fn is_mixed(text: &str) -> bool {
    text.len() >= 6 && has_digit(text) && text.chars().any(char::is_alphabetic) && !text.contains(' ')
}

/// Changes between digits, lower and upper case about as often as drawn characters do.
pub(super) fn looks_random(text: &str) -> bool {
    let class = |byte: u8| (byte.is_ascii_digit(), byte.is_ascii_uppercase());
    let changes = text.as_bytes().windows(2).filter(|pair| match **pair {
        [one, other] => {
            let starts_word = one.is_ascii_uppercase() && other.is_ascii_lowercase();
            one.is_ascii_alphanumeric() && other.is_ascii_alphanumeric() && class(one) != class(other) && !starts_word
        }
        _ => false,
    });
    text.len() >= 12
        && !text.contains(' ')
        && changes.count() * 11 >= text.len() * 2 + if has_digit(text) { 0 } else { 22 }
}

/// A variable, a template, a path, or something written in place of a secret.
pub(super) fn is_reference(value: &str) -> bool {
    let lower = value.to_ascii_lowercase();
    let is_variable =
        |name: &str| is_identifier(name) && (!has_digit(name) || !name.bytes().any(|byte| byte.is_ascii_lowercase()));
    let is_path = ["/", "./", "../", "~/"].iter().any(|start| value.starts_with(start));
    is_mark(value)
        || [
            "${",
            "$(",
            "{{",
            "#{",
            "<%",
            "...",
            "…",
            "***",
            "xxxx",
            "://",
            "[redacted",
            "redacted:",
            "[secret:",
        ]
        .iter()
        .any(|sign| lower.contains(sign))
        || ["your", "<", "{", "[", "%(", "$env:", "!vault", "!ref", "arn:"]
            .iter()
            .any(|start| lower.starts_with(start))
        || value
            .strip_prefix(['$', '%', '@', ':', '*'])
            .is_some_and(|name| is_variable(name.trim_end_matches('%')))
        || (is_path && !looks_random(value))
        || !value.chars().any(char::is_alphanumeric)
}

/// A call, an index, a generic type or a path of fields.
fn is_code(value: &str) -> bool {
    let value = value.trim_start_matches(['&', '*', '$', '!']);
    let (path, rest) = value.split_at(value.find(['(', '[', '<', '!']).unwrap_or(value.len()));
    let steps = || path.split(['.', ':', '?', '-', '>']).filter(|step| !step.is_empty());
    let opens = rest.starts_with(['(', '[', '<']) || rest.starts_with("!(");
    let is_field = [".", "::", "->"].iter().any(|sign| path.contains(sign)) && !has_digit(path);
    steps().all(is_identifier) && (opens || is_field) && !looks_random(value)
}

pub(super) fn is_secret(name: Name, value: &str, written: Written) -> bool {
    let value = head(value, JUDGED_BYTES_MAX);
    if value.len() < 4 || is_reference(value) || is_listed(NOT_VALUES, value) {
        return false;
    }
    if written != Written::Quoted && is_code(value) {
        return false;
    }
    let is_variable = written != Written::Quoted && is_identifier(value) && !has_digit(value);
    let is_snake_or_camel = is_variable && (value.contains('_') || value.bytes().any(|byte| byte.is_ascii_uppercase()));
    // `password=password`, `"forgotPassword": "Forgot your password?"` and `token: "API_TOKEN"` name a secret.
    let repeats_name =
        !has_digit(value) && Name::parse(value).is_some() && (is_identifier(value) || value.contains(' '));
    let is_sentence = value.contains(' ') && value.starts_with(char::is_uppercase) && value.ends_with(['.', '?']);
    let is_stated = match written {
        Written::Quoted => !repeats_name && !is_sentence,
        Written::Setting => name.is_upper_case || !(repeats_name || is_snake_or_camel),
        Written::Loose => false,
    };
    match name.strength {
        _ if looks_random(value) => true,
        Strength::Password => {
            is_stated || is_mixed(value) || (value.len() >= 8 && value.contains(['!', '@', '#', '$', '%']))
        }
        Strength::Credential => {
            is_mixed(value)
                || (is_stated && !name.is_everyday && !repeats_name && value.len() >= 6 && !value.contains(' '))
        }
        Strength::Weak => {
            written != Written::Loose
                && is_mixed(value)
                && (name.is_upper_case || value.bytes().all(|byte| byte.is_ascii_alphanumeric()))
        }
    }
}
