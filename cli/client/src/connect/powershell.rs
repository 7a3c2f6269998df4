//! A hook's command on Windows. Most clients run it in PowerShell; those that need no shell get its words.

/// A hook must not fail, even if the program is gone.
pub(crate) const SUFFIX: &str = "; exit 0";

/// PowerShell takes the typographic ones for quotes, too.
const fn is_quote(c: char) -> bool {
    matches!(c, '\'' | '\u{2018}'..='\u{201b}')
}

pub(super) fn line<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    let quoted = |word: &str| {
        if !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return word.to_owned();
        }
        format!(
            "'{}'",
            String::from_iter(
                word.chars()
                    .flat_map(|c| std::iter::repeat_n(c, 1 + usize::from(is_quote(c))))
            )
        )
    };
    format!(
        "& {}{SUFFIX}",
        words.into_iter().map(quoted).collect::<Vec<_>>().join(" ")
    )
}

/// The reverse of [`line()`]. `None` for any other command.
pub(super) fn words(line: &str) -> Option<Vec<String>> {
    let mut rest = line.strip_prefix("& ")?.strip_suffix(SUFFIX)?.chars().peekable();
    let (mut words, mut is_quoted) = (vec![String::new()], false);
    while let Some(c) = rest.next() {
        match c {
            _ if is_quote(c) && !(is_quoted && rest.next_if(|next| is_quote(*next)).is_some()) => {
                is_quoted = !is_quoted
            }
            ' ' if !is_quoted => words.push(String::new()),
            _ => words.last_mut()?.push(c),
        }
    }
    Some(words)
}

#[test]
fn a_path_stays_one_word() {
    let given = [r"C:\Users\Zoë O'Neil\$x; y\waggle.exe", "agent-hook", "", "it’s"];
    assert_eq!(
        line(given),
        r"& 'C:\Users\Zoë O''Neil\$x; y\waggle.exe' agent-hook '' 'it’’s'; exit 0"
    );
    assert_eq!(words(&line(given)).expect("ours"), given);
}
