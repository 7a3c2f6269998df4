//! The syntax of redaction rules in a policy. `waggle-formats` runs them; apply never does.

use crate::governance::policy::{Policies, RuleNames};

/// The section of the policy file.
pub const SECTION: &str = "redaction";
/// The longest name of a rule.
pub const NAME_BYTES_MAX: usize = 32;
/// The size limit of one compiled regex.
pub const COMPILED_BYTES_MAX: usize = 2 << 20;

/// The rule that applies unless a policy says otherwise.
pub const CREDENTIALS: &str = "credentials";
/// Word boundaries are ASCII ones, so that a number is also found in a script that is written without spaces.
const BASELINE: [(&str, &str); 4] = [
    ("email", r"[A-Za-z0-9._%+-]+@[A-Za-z0-9.-]+\.[A-Za-z]{2,}"),
    ("us_ssn", r"(?-u:\b)[0-9]{3}-[0-9]{2}-[0-9]{4}(?-u:\b)"),
    ("card_like", r"(?-u:\b)(?:[0-9][ -]*?){13,16}(?-u:\b)"),
    ("jwt", r"ey[A-Za-z0-9_-]+\.ey[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+"),
];

/// The entries that apply to a project under any of its names, the strictest first. The second value says whether credentials are
/// masked by default, which holds unless an entry names them or the list `mask` is empty.
pub fn entries<'a>(policies: &'a Policies, names: &RuleNames) -> (Vec<(Action, &'a str)>, bool) {
    let mut entries = Vec::new();
    for action in Action::ALL {
        for entry in policies.lists(action.setting(), names).into_iter().flatten() {
            if !entries.contains(&(action, entry.as_str())) {
                entries.push((action, entry.as_str()));
            }
        }
    }
    // An exemption grants, so it does not spread from another name.
    let own = |action: Action| policies.texts(action.setting(), &names.namespace);
    let is_flagged = own(Action::Flag).is_some_and(|list| list.iter().any(|entry| entry == CREDENTIALS));
    let is_exempt = is_flagged || own(Action::Mask).is_some_and(<[String]>::is_empty);
    let is_stated = entries
        .iter()
        .any(|(action, entry)| *action != Action::Flag && *entry == CREDENTIALS);
    (entries, !is_exempt && !is_stated)
}

/// What happens to a match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    /// The write fails.
    Refuse,
    /// The match is replaced with a placeholder.
    Mask,
    /// The match is stored as it is, and counted.
    Flag,
}

impl Action {
    /// Every action, the strictest first.
    pub const ALL: [Self; 3] = [Self::Refuse, Self::Mask, Self::Flag];

    /// The key in a policy file, and the name in metrics and reports.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Refuse => "refuse",
            Self::Mask => "mask",
            Self::Flag => "flag",
        }
    }

    /// The policy setting that lists the rules with this action.
    pub const fn setting(self) -> &'static str {
        match self {
            Self::Refuse => "redaction.refuse",
            Self::Mask => "redaction.mask",
            Self::Flag => "redaction.flag",
        }
    }
}

/// One rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Definition<'a> {
    /// Appears in placeholders, errors and reports.
    pub name: &'a str,
    /// `None` stands for the scanner in `waggle_language::extract::secrets`.
    pub regex: Option<&'a str>,
    /// Whether a match must also pass the Luhn check.
    pub luhn: bool,
}

/// Parses one entry of a list: the name of a ready set or rule, `NAME=REGEX`, or `NAME:luhn=REGEX`.
pub fn parse(entry: &str) -> Result<Vec<Definition<'_>>, String> {
    let Some((head, regex)) = entry.split_once('=') else {
        return ready(entry);
    };
    let (name, luhn) = head.strip_suffix(":luhn").map_or((head, false), |name| (name, true));
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_allowed) {
        return Err(format!(
            "{name:?} is not a rule name; use 1 to {NAME_BYTES_MAX} of a-z, 0-9 and '_' before the '='"
        ));
    }
    Ok(vec![Definition {
        name,
        regex: Some(regex),
        luhn,
    }])
}

fn ready(entry: &str) -> Result<Vec<Definition<'static>>, String> {
    let rule = |name: &'static str, regex: Option<&'static str>| Definition {
        name,
        regex,
        luhn: false,
    };
    if entry == CREDENTIALS {
        return Ok(vec![rule(CREDENTIALS, None)]);
    }
    let chosen = BASELINE
        .into_iter()
        .filter(|(name, _)| entry == "baseline" || entry == *name);
    let rules: Vec<_> = chosen.map(|(name, regex)| rule(name, Some(regex))).collect();
    if rules.is_empty() {
        return Err(format!(
            "{entry:?} is not a rule; use credentials, baseline, email, us_ssn, card_like, jwt or NAME=REGEX"
        ));
    }
    Ok(rules)
}
