//! The `[redaction]` section of the policy file.

use regex::RegexBuilder;
use waggle_domain::governance::redaction::{self, Action, COMPILED_BYTES_MAX};

use crate::policy_file::{Key, Kind, Section};

pub(crate) const SECTION: Section = Section {
    name: redaction::SECTION,
    keys: &[rules(Action::Refuse), rules(Action::Mask), rules(Action::Flag)],
};

const fn rules(action: Action) -> Key {
    Key::new(action.word(), Kind::Texts(check))
}

fn check(entry: &str) -> Result<(), String> {
    for rule in redaction::parse(entry)? {
        let Some(source) = rule.regex else { continue };
        let compiled = RegexBuilder::new(source).size_limit(COMPILED_BYTES_MAX).build();
        let regex = compiled.map_err(|error| {
            // The lines before the last one only repeat the regex.
            let message = error.to_string();
            let cause = message.lines().next_back().unwrap_or_default();
            format!("rule '{}': {}", rule.name, cause.trim_start_matches("error: "))
        })?;
        if regex.is_match("") {
            return Err(format!("rule '{}' matches the empty string", rule.name));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_rules_are_refused_with_the_cause() {
        for (entry, cause) in [
            ("credential", "is not a rule;"),
            ("Ticket=x", "is not a rule name"),
            ("card:crc=x", "is not a rule name"),
            ("=x", "is not a rule name"),
            ("open=(a", "unclosed group"),
            ("ahead=a(?=b)", "look-around"),
            ("empty=a*", "matches the empty string"),
            ("huge=(a{1000}){1000}", "size limit"),
        ] {
            let problem = check(entry).unwrap_err();
            assert!(problem.contains(cause), "{entry}: {problem}");
        }
        for entry in ["credentials", "baseline", "jwt", "id=[0-9]+=x", "card:luhn=[0-9]{16}"] {
            assert_eq!(check(entry), Ok(()), "{entry}");
        }
    }
}
