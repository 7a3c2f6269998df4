//! Names that announce a secret, with any separator and case.

/// A longer word is no name.
const NAME_BYTES_MAX: usize = 80;

/// Words after the telling one that only say which secret it is.
const QUALIFIERS: &str = "prod production staging stage dev development test local live old new previous current primary \
                          secondary base data value b64 base64 hex raw plain str string";
/// Words before `key` that make it a credential.
const CREDENTIAL_KEYS: &str = "api secret access private auth master encryption signing license licence subscription account \
                               client app application admin service role shared sas hmac jwt session consumer deploy webhook aes";
/// Words before `key` or `token` that make it an identifier.
const IDENTIFIERS: &str = "cache primary foreign sort partition row hash range idempotency public pub publishable object \
                           storage routing lookup unique translation i18n issue project page next continuation cursor \
                           cancellation eos bos pad unk sep cls mask unexpected from";

/// How much a name says about its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Strength {
    /// Anything that a person might choose.
    Password,
    /// Something that is issued, and rarely a plain word.
    Credential,
    /// Only what looks random.
    Weak,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Name {
    pub(super) strength: Strength,
    /// As an environment variable is written.
    pub(super) is_upper_case: bool,
    /// A word that also occurs in ordinary sentences, alone.
    pub(super) is_everyday: bool,
}

pub(super) fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}

/// Whether the word `key` after this text names a credential, as in "API key".
pub(super) fn ends_with_credential_kind(text: &str) -> bool {
    let mut words = text
        .strip_suffix(' ')
        .unwrap_or_default()
        .rsplit(|c: char| !c.is_ascii_alphabetic());
    words.next().is_some_and(|word| is_listed(CREDENTIAL_KEYS, word))
}

fn ends_with(word: &str, suffix: &str) -> bool {
    let start = word.len().checked_sub(suffix.len());
    start
        .and_then(|start| word.get(start..))
        .is_some_and(|end| end.eq_ignore_ascii_case(suffix))
}

/// The words of a name in snake, kebab, dotted or camel case, from the last to the first.
fn words_backwards(name: &str) -> impl Iterator<Item = &str> {
    let mut rest = name;
    std::iter::from_fn(move || {
        rest = rest.trim_end_matches(|c: char| !c.is_ascii_alphabetic());
        let (bytes, mut start) = (rest.as_bytes(), rest.len().checked_sub(1)?);
        while let Some(&[previous, current]) = start.checked_sub(1).and_then(|at| bytes.get(at..=start)) {
            let starts_word = current.is_ascii_uppercase()
                && (previous.is_ascii_lowercase() || bytes.get(start + 1).is_some_and(u8::is_ascii_lowercase));
            if !previous.is_ascii_alphabetic() || starts_word {
                break;
            }
            start -= 1;
        }
        let (before, word) = rest.split_at(start);
        rest = before;
        Some(word)
    })
}

impl Name {
    pub(super) fn parse(name: &str) -> Option<Self> {
        if !(2..=NAME_BYTES_MAX).contains(&name.len()) {
            return None;
        }
        let mut words = words_backwards(name).peekable();
        let mut last = words.next()?;
        while words.peek().is_some() && (last.len() == 1 || is_listed(QUALIFIERS, last)) {
            last = words.next()?;
        }
        let previous = words.next().unwrap_or_default();
        let ends = |suffixes: &[&str]| suffixes.iter().any(|suffix| ends_with(last, suffix));
        let is = |list: &str| is_listed(list, last);
        let strength = if ends(&["password", "passwords", "passwd", "passphrase", "secret", "pwd"])
            || is("pass pw psk passcode")
        {
            Strength::Password
        } else if ends(&[
            "apikey",
            "secretkey",
            "accesskey",
            "privatekey",
            "authtoken",
            "accesstoken",
            "apitoken",
        ]) {
            Strength::Credential
        } else if is("key keys token") && is_listed(IDENTIFIERS, previous) {
            return None;
        } else if is("token authorization bearer") || (is("key keys") && is_listed(CREDENTIAL_KEYS, previous)) {
            Strength::Credential
        } else if is(
            "key auth credential credentials creds pat jwt sig signature cookie session sessionid sid salt pepper",
        ) || ends(&["sessid", "sessionid", "token"])
        {
            Strength::Weak
        } else {
            return None;
        };
        Some(Self {
            strength,
            is_upper_case: !name.bytes().any(|byte| byte.is_ascii_lowercase()),
            is_everyday: previous.is_empty() && is("secret pass key keys token authorization bearer"),
        })
    }
}
