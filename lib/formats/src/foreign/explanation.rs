//! What is kept of an agent's words after a failed call.

use super::{without_private, without_secrets};

const SENTENCES: usize = 2;
const BYTES_MAX: usize = 320;

/// The first two sentences, masked. It is cut between words, so that a private word is still recognised.
pub(super) fn of(said: &str) -> String {
    let masked = without_secrets(&without_private(said));
    let prose = masked.trim_start().split("```").next().unwrap_or_default();
    let (mut kept, mut sentences, mut is_new_paragraph) = (String::new(), 0, false);
    for line in prose.lines().map(str::trim) {
        let item = list_item(line);
        // What follows an unfinished sentence may be the content of a file.
        if is_new_paragraph && !line.is_empty() && item.is_none() && !ends_sentence(&kept) {
            break;
        }
        is_new_paragraph = line.is_empty();
        for word in item.unwrap_or(line).split_whitespace() {
            kept.extend((!kept.is_empty()).then_some(' '));
            for part in word.split_inclusive(['。', '！', '？', '、', '，']) {
                if kept.len() + part.len() > BYTES_MAX {
                    return if kept.is_empty() { kept } else { kept + "…" };
                }
                kept.push_str(part);
                sentences += usize::from(ends_sentence(&kept));
                if sentences == SENTENCES {
                    return kept;
                }
            }
        }
        if item.is_some() && !ends_sentence(&kept) {
            kept.push('.');
            sentences += 1;
            if sentences == SENTENCES {
                break;
            }
        }
    }
    kept
}

/// A line without its bullet or number.
fn list_item(line: &str) -> Option<&str> {
    let (marker, item) = line.split_once(' ')?;
    let is_number = marker
        .strip_suffix(['.', ')'])
        .is_some_and(|number| number.parse::<u8>().is_ok());
    (is_number || ["-", "*"].contains(&marker)).then_some(item)
}

/// An abbreviation of single letters, such as "e.g.", ends none.
fn ends_sentence(text: &str) -> bool {
    let word = text.rsplit([' ', '(']).next().unwrap_or_default();
    let is_letter = |part: &str| part.chars().count() == 1 && part.starts_with(char::is_alphabetic);
    let is_abbreviation = word.matches('.').count() > 1 && word.split_terminator('.').all(is_letter);
    word.ends_with(['.', '!', '?', '。', '！', '？']) && !is_abbreviation
}

#[cfg(test)]
mod tests {
    #[test]
    fn two_masked_sentences_are_kept() {
        for (said, kept) in [
            (
                "It needs v1.2. I will\npin it! Then more.",
                "It needs v1.2. I will pin it!",
            ),
            ("端口被占用。换一个。再试。", "端口被占用。换一个。"),
            ("The file has:\r\n\r\nzebra", "The file has:"),
            (
                "Busy, e.g. by nginx.\n\nI will stop it. More.",
                "Busy, e.g. by nginx. I will stop it.",
            ),
            (
                "Two causes:\n\n1. The port.\n2. The lock\n3. More",
                "Two causes: The port. The lock.",
            ),
            ("See\n```\nzebra\n```", "See"),
            ("Ask <private>Ilse. Marrow.</private> first", "Ask first"),
            ("Use mysql -pzebra42 there.", "Use mysql -p[secret:password] there."),
        ] {
            assert_eq!(super::of(said), kept);
        }
    }
}
