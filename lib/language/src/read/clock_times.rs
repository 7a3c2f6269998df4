//! Times of day: 17:00, 5 pm, 9:30 a.m.

use super::dates::{When, word};
use super::token::Token;

/// `17:00`, `5pm`, `5:30 PM`.
pub(super) fn clock(tokens: &[Token], at: usize, token: &Token) -> Option<When> {
    let raw = token.lower.as_str();
    if raw.len() > 8 {
        return None;
    }
    let digits = raw.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let ending = raw.get(digits.len()..)?;
    let (half, taken) = match ending {
        "am" | "pm" => (ending, 1),
        "" => match word(tokens, at + 1) {
            half @ ("am" | "pm") => (half, 2),
            "a.m." => ("am", 2),
            "p.m." => ("pm", 2),
            _ => ("", 1),
        },
        _ => return None,
    };
    let (hour, minute) = match digits.split_once(':') {
        Some(parts) => parts,
        None if half.is_empty() => return None,
        None => (digits, "00"),
    };
    let (hour, minutes) = (hour.parse::<u8>().ok()?, minute.parse::<u8>().ok()?);
    if minute.len() != 2 || minutes > 59 || hour > 24 || (!half.is_empty() && !(1..=12).contains(&hour)) {
        return None;
    }
    let hour = match half {
        "am" => hour % 12,
        "pm" => hour % 12 + 12,
        _ => hour,
    };
    Some(When {
        key: format!("t:{hour:02}:{minutes:02}"),
        taken,
        days: None,
    })
}
