//! What a message does in a dialogue: it sets a rule, promises, reports a repair or answers.

/// By which a reply promises to keep to a rule, and reports a repair.
const PROMISES: [&str; 5] = ["from now on", "going forward", "in future", "in the future", "remember"];

const REPAIRS: [&str; 4] = ["fixed", "the fix", "root cause", "the bug"];

/// By which a sentence claims to hold beyond the task at hand.
const STANDING: [&str; 12] = [
    "always",
    "never",
    "must",
    "unless",
    "whenever",
    "every",
    "prefer",
    "we",
    "our",
    "do not",
    "from now on",
    "by default",
];

/// Whether a sentence claims to hold beyond the task at hand.
pub fn is_standing(text: &str) -> bool {
    let words = format!(" {} ", text.to_lowercase().replace(|c: char| !c.is_alphanumeric(), " "));
    STANDING.iter().any(|cue| words.contains(&format!(" {cue} ")))
}

/// A bare acknowledgement is no answer, and neither is a question in return.
pub fn is_answer(reply: &str) -> bool {
    let reply = reply.trim().to_lowercase();
    let first_word = reply.split(|c: char| !c.is_alphabetic()).next().unwrap_or_default();
    let asks_back = reply.matches(['.', '!', '?']).next() == Some("?");
    matches!(first_word, "yes" | "no") || (!asks_back && reply.split_whitespace().nth(2).is_some())
}

/// Whether a reply, in lower case, promises to keep to a rule.
pub fn promises(lower: &str) -> bool {
    PROMISES.iter().any(|cue| lower.contains(cue))
}

/// Whether a reply, in lower case, reports a repair.
pub fn repairs(lower: &str) -> bool {
    REPAIRS.iter().any(|cue| lower.contains(cue))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_told_from_other_replies() {
        for (reply, expected) in [
            ("No.", true),
            ("It is in the vault. Need more?", true),
            ("Noted.", false),
            ("Which region do you mean?", false),
        ] {
            assert_eq!(is_answer(reply), expected, "{reply}");
        }
    }
}
