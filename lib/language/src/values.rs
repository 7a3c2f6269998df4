//! The dates, times and amounts in a text, for telling whether a later statement changes one.

use waggle_domain::base::time::Millis;

use crate::read::dates::{Direction, day_of, when};
use crate::read::numbers::quantity;
use crate::read::token::{Token, TokenKind, tokens};

/// What sort of thing a value measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueKind {
    /// A day, weekday or calendar period.
    Date,
    /// A time of day.
    Time,
    /// An amount of a currency.
    Money,
    /// A percentage.
    Percent,
    /// A length of time.
    Duration,
    /// Any other number, with or without a unit.
    Number,
}

/// A value. Equal keys are equal values, however they were written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// What it measures.
    pub kind: ValueKind,
    /// The comparison key.
    pub key: String,
}

/// The values in `text`, in order. Relative dates count from `said_at`.
pub fn values(text: &str, said_at: Millis) -> Vec<Value> {
    let tokens = tokens(text);
    let (mut found, mut at) = (Vec::new(), 0);
    while at < tokens.len() {
        let value = moment(&tokens, at, said_at).or_else(|| amount(&tokens, at));
        at += value.as_ref().map_or(1, |(_, taken)| (*taken).max(1));
        found.extend(value.map(|(value, _)| value));
    }
    found
}

/// The words of `text` that are part of no value.
pub(crate) fn without_values(text: &str) -> String {
    let tokens = tokens(text);
    let (mut words, mut at) = (Vec::new(), 0);
    while let Some(token) = tokens.get(at) {
        let value = moment(&tokens, at, Millis(0)).or_else(|| amount(&tokens, at));
        at += value.as_ref().map_or(1, |(_, taken)| (*taken).max(1));
        words.extend(value.is_none().then_some(token.text.as_str()));
    }
    words.join(" ")
}

fn moment(tokens: &[Token], at: usize, said_at: Millis) -> Option<(Value, usize)> {
    let found = when(tokens, at, day_of(said_at)?, Direction::Forward)?;
    let kind = if found.key.starts_with("t:") {
        ValueKind::Time
    } else {
        ValueKind::Date
    };
    Some((Value { kind, key: found.key }, found.taken))
}

fn amount(tokens: &[Token], at: usize) -> Option<(Value, usize)> {
    let found = quantity(tokens, at)?;
    // "One" and "second" are rarely meant as numbers.
    let is_word = tokens.get(at)?.kind == TokenKind::Word;
    if is_word && !found.has_unit && (found.key == "n:1" || found.key.starts_with("ord:")) {
        return None;
    }
    let kind = match found.key.rsplit(' ').next() {
        Some("usd" | "eur" | "gbp" | "jpy" | "chf") => ValueKind::Money,
        Some("percent") => ValueKind::Percent,
        Some("ms" | "month") => ValueKind::Duration,
        _ if found.key.starts_with("ord:") => ValueKind::Date,
        _ => ValueKind::Number,
    };
    Some((Value { kind, key: found.key }, found.taken))
}

#[cfg(test)]
mod tests {
    use super::ValueKind::{Date, Duration, Money, Number, Percent, Time};
    use super::*;

    #[test]
    fn values_have_a_kind_and_compare_across_spellings() {
        let read = |text| values(text, Millis(1_700_000_000_000));
        let kinds = |text| read(text).iter().map(|value| value.kind).collect::<Vec<_>>();
        assert_eq!(kinds("Pay $40 or 5% on May 3 at 4:30 PM"), [Money, Percent, Date, Time]);
        assert_eq!(kinds("the one with 12 seats takes two hours"), [Number, Duration]);
        assert_eq!(read("90 minutes for 40k dollars"), read("1.5 hours for $40,000"));
    }
}
