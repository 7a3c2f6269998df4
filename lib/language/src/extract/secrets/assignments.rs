//! A secret-like name and the value that it is given: in settings, markup, code, headers, flags and sentences.

use super::names::{Name, Strength, ends_with_credential_kind, is_listed};
use super::values::{Value, Written, head, is_secret, opening_quote};
use super::{Secret, SecretKind, Site};

/// How far after a name its value may start.
const GAP_BYTES_MAX: usize = 64;
const SCHEMES: &str = "bearer basic token digest bot apikey api-key key oauth ssws splunk negotiate";
/// Words between a name and its value in a sentence.
const LINKING_WORDS: &str = "is was to now";

pub(super) fn find(site: Site<'_>) -> Option<Secret> {
    let mut name = Name::parse(site.word)?;
    if site.word == "auth" && site.after.starts_with("=(") {
        // A user and a password.
        name.strength = Strength::Password;
    }
    if site.word.eq_ignore_ascii_case("key") && ends_with_credential_kind(site.before) {
        name.strength = Strength::Credential;
    }
    let is_a_mark = site.before.ends_with("[REDACTED:") || (site.word == "secret" && site.before.ends_with('['));
    if is_a_mark || (site.before.ends_with("[secret:") && site.after.starts_with(']')) {
        return None;
    }
    let (value, _) = candidates(site, name).into_iter().flatten().find(|(value, written)| {
        let written = if value.quote.is_empty() {
            *written
        } else {
            Written::Quoted
        };
        is_secret(name, value.text, written)
    })?;
    let (start, end) = (site.position(value.from), site.position(value.from) + value.len());
    // A setting that is one word goes as a whole.
    let gap = head(site.after, start - site.position(site.after));
    let is_one_word = gap.trim_matches(['"', '\'']).len() == 1 && gap.contains(['=', ':']);
    let name_quote = usize::from(gap.starts_with(['"', '\'']) && site.before.ends_with(['"', '\'']));
    Some(Secret {
        kind: SecretKind::Password,
        start: if is_one_word {
            site.before.len() - name_quote
        } else {
            start
        },
        end: if is_one_word { end + value.quote.len() } else { end },
    })
}

type Candidate<'a> = Option<(Value<'a>, Written)>;

fn skip(text: &str, is_skipped: impl Fn(char) -> bool) -> &str {
    let window = head(text, GAP_BYTES_MAX);
    text.get(window.len() - window.trim_start_matches(is_skipped).len()..)
        .unwrap_or_default()
}

fn spaces(text: &str) -> &str {
    skip(text, |c| c == ' ' || c == '\t')
}

fn quoted(text: &str) -> Candidate<'_> {
    opening_quote(text).map(|_| (Value::read(text), Written::Quoted))
}

fn candidates(site: Site<'_>, name: Name) -> [Candidate<'_>; 3] {
    let closed = skip(site.after, |c| matches!(c, '"' | '\'' | '`' | '\\' | ']' | '*'));
    let was_quoted = head(site.after, site.after.len() - closed.len()).contains(['"', '\'']);
    let rest = spaces(closed);
    let operator = [":=", "=>", "===", "==", "?=", "=", ":", "："]
        .into_iter()
        .find(|sign| rest.starts_with(sign));
    let direct = match operator {
        Some(_) if rest.starts_with("::") => None,
        Some(operator) => assigned(site, name, operator, rest.get(operator.len()..).unwrap_or_default()),
        None if rest.starts_with('>')
            && ["<", ":", "name=\"", "key=\""]
                .iter()
                .any(|start| site.before.ends_with(start)) =>
        {
            element(rest)
        }
        // `setPassword("...")`, `define('PASSWORD', '...')`.
        None if closed.starts_with('(') && head(site.word.rsplit('.').next().unwrap_or_default(), 3) != "get" => {
            last_argument(closed)
        }
        None if was_quoted
            && rest.starts_with(',')
            && site.before.trim_end_matches(['"', '\'', '\\']).ends_with('(') =>
        {
            quoted(spaces(rest.get(1..).unwrap_or_default()))
        }
        None if rest.len() < site.after.len() && !was_quoted => spaced(site, name, rest),
        None => None,
    };
    [direct, value_field(closed), later_literal(name, rest)]
}

/// The value after `=` or `:`.
fn assigned<'a>(site: Site<'a>, name: Name, operator: &str, after: &'a str) -> Candidate<'a> {
    let is_tight = site.after.len() - after.len() <= 2 && spaces(after).len() == after.len();
    let mut rest = spaces(skip(after, |c| c == '*'));
    // A YAML block scalar or list continues on the next line.
    let block = skip(rest, |c| matches!(c, '>' | '|' | '-' | '\r'));
    if operator == ":" && block.starts_with('\n') {
        let next = skip(block, char::is_whitespace);
        let item = next.strip_prefix("- ").or((block.len() < rest.len()).then_some(next))?;
        return Some((Value::read(item), Written::Loose));
    }
    if rest.starts_with('(') {
        return last_argument(rest);
    }
    // The prefix of a byte, raw or format string.
    rest = rest
        .strip_prefix(['b', 'r', 'f', 'u', '@'])
        .filter(|rest| opening_quote(rest).is_some())
        .unwrap_or(rest);
    let value = Value::read(rest);
    if let Some((scheme, credentials)) = head(value.from, 12).split_once(' ')
        && is_listed(SCHEMES, scheme)
        && !credentials.is_empty()
    {
        return Some((Value::read(value.from.get(scheme.len() + 1..)?), Written::Loose));
    }
    let tail = spaces(value.from.get(value.text.len()..)?);
    let ends_line = tail.is_empty() || tail.starts_with(['\n', '\r', '#', '\\']);
    let is_flow_entry = operator == ":" && tail.starts_with([',', '}']);
    let starts_line = site.before.trim_end_matches([' ', '-']).ends_with('\n') || site.before.is_empty();
    let is_setting = match operator {
        "==" | "===" => false,
        "=" if is_tight => true,
        _ => (is_tight || ends_line || is_flow_entry) && (!name.is_everyday || starts_line),
    };
    Some((value, if is_setting { Written::Setting } else { Written::Loose }))
}

/// `<password>...</password>`.
fn element(rest: &str) -> Candidate<'_> {
    let from = rest.get(1..)?;
    let from = from.strip_prefix("<![CDATA[").unwrap_or(from);
    let window = head(from, super::values::JUDGED_BYTES_MAX);
    let (text, _) = window.split_once("</")?;
    let text = text.trim_end_matches("]]>");
    (!text.contains(['<', '\n'])).then_some((Value { from, text, quote: "" }, Written::Quoted))
}

/// The only string of a call, or the second of a user and a password.
fn last_argument(call: &str) -> Candidate<'_> {
    let (first, written) = quoted(spaces(call.get(1..)?))?;
    match first.after().strip_prefix(',') {
        Some(rest) => quoted(spaces(rest)),
        None => Some((first, written)),
    }
}

/// A flag's value, a word of a directive such as `ENV NAME value`, or the end of "the password is ...".
fn spaced<'a>(site: Site<'a>, name: Name, mut rest: &'a str) -> Candidate<'a> {
    let is_directive = ["ENV ", "#define ", "-gx ", "setenv ", "setx "]
        .iter()
        .any(|word| site.before.ends_with(word));
    let is_flag = site.word.starts_with('-');
    if is_flag || is_directive {
        let value = Value::read(rest);
        // Help texts write `--token TOKEN`.
        let is_metavariable = value.text.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
        let is_prose = is_listed(
            "flag option argument parameter with without when instead from will should takes that",
            value.text,
        );
        return (!rest.starts_with('-') && !is_metavariable && !is_prose).then_some((value, Written::Setting));
    }
    let mut is_linked = false;
    while let Some((word, _)) = head(rest, 5)
        .split_once([' ', ':'])
        .filter(|(word, _)| is_listed(LINKING_WORDS, word))
        && site.after.len() - rest.len() < GAP_BYTES_MAX
    {
        (rest, is_linked) = (spaces(rest.get(word.len() + 1..)?), true);
    }
    let mut value = Value::read(rest);
    // "A single-pass scan" names no password.
    let is_password = name.strength == Strength::Password && !name.is_everyday && !site.word.ends_with("-pass");
    if !is_password {
        // Quotes in a sentence mark any term.
        value.quote = "";
    }
    (is_password || is_linked || super::values::looks_random(value.text)).then_some((value, Written::Loose))
}

/// `name: DB_PASSWORD` with `value: ...` after it, in YAML, JSON or XML.
fn value_field(closed: &str) -> Candidate<'_> {
    let rest = skip(closed, |c| c.is_whitespace() || matches!(c, ',' | '"' | '\\'));
    let rest = rest.strip_prefix("value").or_else(|| rest.strip_prefix("Value"))?;
    let rest = spaces(skip(rest, |c| matches!(c, '"' | '\\' | ' ')).strip_prefix([':', '='])?);
    Some((Value::read(rest), Written::Setting))
}

/// A string after a type, a constructor or a default operator on the same line: `token: &str = "..."`, `secret || '...'`.
fn later_literal(name: Name, rest: &str) -> Candidate<'_> {
    let gap = head(rest, GAP_BYTES_MAX)
        .split(['"', '\'', '`', '\n', ',', '\\'])
        .next()?;
    let before = gap.trim_end();
    let is_typed = before.ends_with('=') && before.matches('=').count() == 1 && before.split_whitespace().count() <= 6;
    let is_typed = is_typed && (rest.starts_with([':', '{']) || before.starts_with("string ="));
    let is_wrapped = ["from(", "String(", "SecretStr(", "byte(", "Some(", "new(", "of("]
        .iter()
        .any(|call| before.ends_with(call));
    let is_default = ["||", "??", "or"].contains(&before);
    let is_assigned = is_typed || is_default || (is_wrapped && before.starts_with(['=', ':']));
    quoted(rest.get(gap.len()..)?).filter(|_| is_assigned && name.strength != Strength::Weak)
}
