//! The one detector of secrets, for extraction, redaction, scans and exports. A clause that holds a secret makes no memory.
//!
//! It is linear in the text: each word is looked at once, with a bounded look ahead, and a secret that is found is skipped.

mod assignments;
mod names;
mod shapes;
mod values;

use waggle_domain::governance::redaction::NAME_BYTES_MAX;

use names::Name;
use values::Written;

/// What a secret looks like.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SecretKind {
    /// A key of a provider, a cloud or this product.
    ApiKey,
    /// A JSON web token.
    Token,
    /// A private key block.
    PrivateKey,
    /// A value that a word before it calls a secret.
    Password,
    /// User and password in a URL.
    Credentials,
}

impl SecretKind {
    /// Every kind.
    pub const ALL: [Self; 5] = [
        Self::ApiKey,
        Self::Token,
        Self::PrivateKey,
        Self::Password,
        Self::Credentials,
    ];

    /// The word of reports, and of what stands in place of a redacted value.
    pub const fn word(self) -> &'static str {
        match self {
            Self::ApiKey => "api_key",
            Self::Token => "json_web_token",
            Self::PrivateKey => "private_key",
            Self::Password => "password",
            Self::Credentials => "credentials",
        }
    }

    /// What stands in place of a redacted value.
    pub fn mark(self) -> String {
        format!("[secret:{}]", self.word())
    }
}

/// Where a secret stands in a text, as bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Secret {
    /// What it looks like.
    pub kind: SecretKind,
    /// First byte.
    pub start: usize,
    /// One past the last byte.
    pub end: usize,
}

/// Longest label of a block, such as `RSA PRIVATE KEY`; a longer one is none.
const LABEL_BYTES_MAX: usize = 64;

/// The byte ranges of the secrets in `text`, in order.
pub(crate) fn secrets(text: &str) -> Vec<(usize, usize)> {
    find_secrets(text)
        .iter()
        .map(|secret| (secret.start, secret.end))
        .collect()
}

/// The byte ranges of what redactions left in `text`, such as `[REDACTED:credentials]`, in order.
pub(crate) fn masks(text: &str) -> Vec<(usize, usize)> {
    let mut found = Vec::new();
    let mut opened = None;
    for (at, bracket) in text.match_indices(['[', ']']) {
        if bracket == "[" {
            opened = Some(at);
        } else if let Some(start) = opened.take()
            && is_mark(&text[start..=at])
        {
            found.push((start, at + 1));
        }
    }
    found
}

/// Whether `text` is what a redaction left: no secret, though it names one. Rules that read a mark may leave out its
/// brackets and cut it at `_`.
pub fn is_mark(text: &str) -> bool {
    let text = text.trim_matches(|c: char| !c.is_alphanumeric());
    let is_rule = |name: &str| {
        name.bytes()
            .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
    };
    text.strip_prefix("REDACTED:")
        .is_some_and(|rule| rule.len() <= NAME_BYTES_MAX && is_rule(rule))
        || text.strip_prefix("secret:").is_some_and(|kind| {
            let first = |word: &'static str| word.split('_').next();
            SecretKind::ALL
                .iter()
                .any(|known| kind == known.word() || first(known.word()) == Some(kind))
        })
}

/// Whether `value` is a secret because of the name that it has in an object. Much that is called a key or a token is
/// none, so these two need a value that looks like one.
pub fn is_named_secret(name: &str, value: &str) -> bool {
    let name = Name::parse(name.trim_matches(|c: char| !c.is_alphanumeric()));
    name.is_some_and(|name| values::is_secret(name, value, Written::Quoted))
}

/// The secrets in `text`, in order, none inside another.
pub fn find_secrets(text: &str) -> Vec<Secret> {
    let (mut found, mut from) = (Vec::new(), 0);
    for block in private_keys(text) {
        scan(text.get(..block.start).unwrap_or_default(), from, &mut found);
        from = block.end;
        found.push(block);
    }
    scan(text, from, &mut found);
    found
}

/// `text` with a mark in place of each secret.
pub fn masked(text: &str) -> String {
    let mut masked = text.to_owned();
    for secret in find_secrets(text).iter().rev() {
        masked.replace_range(secret.start..secret.end, &secret.kind.mark());
    }
    masked
}

const fn is_word_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.')
}

/// Looks at each word from `at` on, and at what follows it.
fn scan(text: &str, mut at: usize, found: &mut Vec<Secret>) {
    let mut program = None;
    let mut floor = at;
    while let Some(gap) = text.get(at..).and_then(|rest| rest.find(is_word_character)) {
        let (before, rest) = text.split_at(at + gap);
        if before
            .get(at..)
            .is_some_and(|gap| gap.contains('\n') && !gap.contains('\\'))
        {
            program = None;
        }
        // In a JSON string, a line ends with the two characters `\n`.
        if before.ends_with('\\') && rest.starts_with(['n', 'r', 't']) {
            at += gap + 1;
            continue;
        }
        let (word, after) = rest.split_at(rest.find(|c| !is_word_character(c)).unwrap_or(rest.len()));
        let site = Site { before, word, after };
        let secret = shapes::find(site)
            .or_else(|| shapes::of_short_flag(site, program))
            .or_else(|| assignments::find(site));
        program = shapes::program(word).or(program);
        at = before.len() + word.len();
        if let Some(secret) = secret {
            found.push(Secret {
                start: secret.start.max(floor),
                ..secret
            });
            (at, floor) = (secret.end, secret.end);
        }
    }
}

/// A word in its text.
#[derive(Clone, Copy)]
struct Site<'a> {
    before: &'a str,
    word: &'a str,
    after: &'a str,
}

impl Site<'_> {
    /// The position of `rest`, which is a suffix of the text.
    const fn position(self, rest: &str) -> usize {
        self.before.len() + self.word.len() + self.after.len() - rest.len()
    }
}

/// Blocks of private keys, each to its own end; one that never ends hides all that follows. Certificates and public keys are
/// no secrets.
fn private_keys(text: &str) -> Vec<Secret> {
    const BEGIN: &str = "-----BEGIN ";
    const DASHES: &str = "-----";
    let mut found = Vec::new();
    let mut at = 0;
    let find = |what: &str, from: usize| Some(from + text.get(from..)?.find(what)?);
    while let Some(start) = find(BEGIN, at) {
        at = start + BEGIN.len();
        let label = text
            .get(at..)
            .unwrap_or_default()
            .split(DASHES)
            .next()
            .unwrap_or_default();
        if label.len() > LABEL_BYTES_MAX || !label.contains("PRIVATE KEY") {
            continue;
        }
        let end = find("-----END ", at).and_then(|end| find(DASHES, end + DASHES.len()));
        let end = end.map_or(text.len(), |end| end + DASHES.len());
        found.push(Secret {
            kind: SecretKind::PrivateKey,
            start,
            end,
        });
        at = end;
    }
    found
}

#[cfg(test)]
mod tests;
