//! Shows what an edit changes: the lines that went and came, and nothing round them, where keys of other programs may stand.
//! An edit is at one place, so what the texts have in common at both ends is all that has to be found, in one pass.

use std::collections::BTreeSet;

/// The changed lines with `-` and `+`; nothing when the texts are the same. A line that only got or lost its comma is left
/// out: it is another entry's.
pub(crate) fn lines(before: &str, after: &str) -> String {
    if before == after {
        return String::new();
    }
    let (old, new): (Vec<&str>, Vec<&str>) = (before.lines().collect(), after.lines().collect());
    let head = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
    let most = old.len().min(new.len()) - head;
    let tail = old
        .iter()
        .rev()
        .zip(new.iter().rev())
        .take(most)
        .take_while(|(old, new)| old == new)
        .count();
    let (old, new) = (
        old.get(head..old.len() - tail).unwrap_or_default(),
        new.get(head..new.len() - tail).unwrap_or_default(),
    );
    let slice = |lines: &[&str], others: &[&str], sign: char| {
        let others: BTreeSet<&str> = others.iter().copied().map(without_comma).collect();
        lines
            .iter()
            .filter(|line| !others.contains(without_comma(line)))
            .map(|line| format!("{sign}{line}\n"))
            .collect::<String>()
    };
    format!(
        "@@ line {} @@\n{}{}",
        head + 1,
        slice(old, new, '-'),
        slice(new, old, '+')
    )
}

fn without_comma(line: &str) -> &str {
    line.trim().trim_end_matches(',')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_changed_is_shown() {
        assert_eq!(lines("a\n", "a\n"), "");
        assert_eq!(
            lines("1\n2\n3\n4\n5\n6\n7\n", "1\n2\n3\nx\ny\n5\n6\n7\n"),
            "@@ line 4 @@\n-4\n+x\n+y\n"
        );
        assert_eq!(lines("", "a\n"), "@@ line 1 @@\n+a\n");
        assert_eq!(lines("a\nb\n", "a\n"), "@@ line 2 @@\n-b\n");
    }

    #[test]
    fn keys_of_the_entry_before_are_not_shown() {
        let before = "{\n  \"github\": {\"token\": \"ghp_1\"}\n}\n";
        let after = "{\n  \"github\": {\"token\": \"ghp_1\"},\n  \"waggle\": {\"url\": \"u\"}\n}\n";
        assert_eq!(lines(before, after), "@@ line 2 @@\n+  \"waggle\": {\"url\": \"u\"}\n");
        assert_eq!(lines(after, before), "@@ line 2 @@\n-  \"waggle\": {\"url\": \"u\"}\n");
    }
}
