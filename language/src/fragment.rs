//! Recognises statements that make no sense alone.

const PRONOUNS: [&str; 7] = ["it", "them", "this", "that", "these", "those", "there"];

/// Whether a text was cut inside a quotation or inline code, only announces what follows, or is too short to name what its
/// last word points to. An open bracket is no sign, because extraction trims a closing one from the end of a statement.
pub fn is_fragment(text: &str) -> bool {
    let count = |mark: char| text.matches(mark).count();
    let is_open = count('“') > count('”');
    let words: Vec<&str> = text.trim_end_matches(['.', '!']).split_whitespace().take(6).collect();
    let points_back = words.len() < 6 && words.last().is_some_and(|last| PRONOUNS.contains(last));
    is_open || points_back || count('`') % 2 == 1 || text.trim_end().ends_with(':')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_text_is_a_fragment() {
        assert!(is_fragment("Call it “Blue Ferry") && is_fragment("The steps are:"));
        assert!(is_fragment("The auditors ask for them.") && !is_fragment("Keep invoices, the auditors ask for them"));
        assert!(!is_fragment("Call `flush()` first (it is cheap)"));
    }
}
