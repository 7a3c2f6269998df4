//! Points in time as agents write them. A time without a zone is UTC, and weeks start on Monday.

use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::{rfc2822, strtime};
use jiff::tz::{Offset, TimeZone};
use jiff::{Span, Timestamp};
use waggle_domain::base::time::Millis;

const NOT_A_TIME: &str = "is not a time; write it as 2026-07-28T09:30:00Z, 2026-07-28, 3d (ago), today, yesterday, \
                          this week, last week, this month, last month or recently";
const AMBIGUOUS: &str = "is ambiguous, because day and month can be in either order; write it as YYYY-MM-DD";

const NUMBERS: &str = "one two three four five six seven eight nine ten eleven twelve";
const DATE_FORMATS: [&str; 7] = [
    "%Y-%m-%d", "%Y/%m/%d", "%Y.%m.%d", "%B %d %Y", "%b %d %Y", "%d %B %Y", "%d %b %Y",
];
const TIME_FORMATS: [&str; 6] = ["", " %H:%M", " %H:%M:%S%.f", " %I %p", " %I:%M %p", " %I:%M:%S %p"];

/// The error completes a sentence about the field.
pub(crate) fn parse(text: &str, now: Millis) -> Result<Millis, &'static str> {
    let text = text.trim();
    let lower = text.to_ascii_lowercase();
    let words: Vec<&str> = lower.split([' ', ',']).filter(|word| !word.is_empty()).collect();
    if words.first().is_some_and(|word| has_year_last(word)) {
        return Err(AMBIGUOUS);
    }
    let now = Timestamp::from_millisecond(now.0).map_err(|_| NOT_A_TIME)?;
    let in_utc = |civil: DateTime| TimeZone::UTC.to_timestamp(civil).ok();
    let civil = || relative(&words, Offset::UTC.to_datetime(now)).or_else(|| without_zone(&words));
    // Git and Ruby put a space before the offset.
    let instant = (text.replacen(" +", "+", 1).replacen(" -", "-", 1).parse().ok())
        .or_else(|| rfc2822::DateTimeParser::new().parse_timestamp(text).ok())
        .or_else(|| in_utc(civil()?));
    instant
        .map(|instant| Millis(instant.as_millisecond()))
        .ok_or(NOT_A_TIME)
}

/// The last moment of what a text names: "until 2026-07-28" includes that day, and "until last week" that week.
pub(crate) fn parse_end(text: &str, now: Millis) -> Result<Millis, &'static str> {
    let start = parse(text, now)?;
    let lower = text.to_ascii_lowercase();
    if start.0.rem_euclid(Millis::DAY) != 0 || lower.contains(':') {
        return Ok(start);
    }
    let unit = match Vec::from_iter(lower.split_whitespace())[..] {
        [.., "this" | "last", unit @ ("week" | "month" | "year")] => unit,
        _ => "day",
    };
    let next = || {
        let start = Offset::UTC.to_datetime(Timestamp::from_millisecond(start.0).ok()?);
        let next = start.checked_add(span("1", unit)?).ok()?;
        Some(TimeZone::UTC.to_timestamp(next).ok()?.as_millisecond())
    };
    next().map(|next| Millis(next - 1)).ok_or(NOT_A_TIME)
}

/// `03/04/2025`, `3.4.25` and the like.
fn has_year_last(word: &str) -> bool {
    let parts: Vec<&str> = word.split(['/', '.', '-']).collect();
    matches!(parts[..], [first, _, _] if first.len() <= 2) && parts.iter().all(|part| part.parse::<u16>().is_ok())
}

fn relative(words: &[&str], now: DateTime) -> Option<DateTime> {
    let today = now.date();
    let back = |date: Date, unit: &str| date.checked_sub(span("1", unit)?).ok();
    let start_of = |unit: &str| match unit {
        "week" => today
            .checked_sub(Span::new().days(today.weekday().to_monday_zero_offset()))
            .ok(),
        "month" => Some(today.first_of_month()),
        "year" => Some(today.first_of_year()),
        _ => None,
    };
    let midnight = |date: Option<Date>| Some(date?.to_datetime(Time::midnight()));
    let ago = |count: &str, unit: &str| now.checked_sub(span(count, unit)?).ok();
    let compact = |word: &str| {
        let (count, unit) = word.split_at(word.find(|c: char| !c.is_ascii_digit())?);
        ago(count, unit)
    };
    match *words.strip_prefix(&["the"]).unwrap_or(words) {
        ["now"] => Some(now),
        ["recently"] => ago("14", "days"),
        ["today"] => midnight(Some(today)),
        ["yesterday"] => midnight(today.yesterday().ok()),
        ["tomorrow"] => midnight(today.tomorrow().ok()),
        ["this", unit] => midnight(start_of(unit)),
        ["last", unit @ ("week" | "month" | "year")] => midnight(back(start_of(unit)?, unit)),
        ["in", count, unit] => now.checked_add(span(count, unit)?).ok(),
        [count, unit, "from", "now"] => now.checked_add(span(count, unit)?).ok(),
        [count, unit, "ago" | "back"]
        | ["last" | "past", count, unit]
        | ["in", "the", "last" | "past", count, unit] => ago(count, unit),
        [word] if word.starts_with('p') => now.checked_sub(word.parse::<Span>().ok()?).ok(),
        [word, "ago"] | [word] => compact(word),
        ["last" | "past", word] => compact(word).or_else(|| ago("1", word)),
        [count, unit] => ago(count, unit),
        _ => None,
    }
}

fn span(count: &str, unit: &str) -> Option<Span> {
    let count: i64 = match count {
        "a" | "an" => 1,
        digits if digits.len() <= 6 && digits.bytes().all(|byte| byte.is_ascii_digit()) => digits.parse().ok()?,
        word => (1..).zip(NUMBERS.split(' ')).find(|(_, name)| *name == word)?.0,
    };
    let span = Span::new();
    match unit.strip_suffix('s').filter(|unit| unit.len() > 1).unwrap_or(unit) {
        "s" | "sec" | "second" => span.try_seconds(count),
        "m" | "min" | "minute" => span.try_minutes(count),
        "h" | "hr" | "hour" => span.try_hours(count),
        "d" | "day" => span.try_days(count),
        "w" | "wk" | "week" => span.try_weeks(count),
        "mo" | "month" => span.try_months(count),
        "y" | "yr" | "year" => span.try_years(count),
        _ => return None,
    }
    .ok()
}

fn without_zone(words: &[&str]) -> Option<DateTime> {
    let plain = |word: &&str| -> Option<String> {
        let day = ["st", "nd", "rd", "th"]
            .iter()
            .find_map(|suffix| word.strip_suffix(suffix));
        match day.filter(|day| day.parse::<u8>().is_ok()).unwrap_or(word) {
            "at" | "of" | "utc" | "gmt" => None,
            "monday" | "tuesday" | "wednesday" | "thursday" | "friday" | "saturday" | "sunday" => None,
            "sept" | "sept." => Some("sep".to_owned()),
            word => Some(word.trim_end_matches('.').to_owned()),
        }
    };
    let text = words.iter().filter_map(plain).collect::<Vec<_>>().join(" ");
    // jiff would read a civil time out of a text that names a zone, and ignore the zone.
    let iso = || {
        text.parse()
            .ok()
            .filter(|_| text.len() >= 10 && !text.contains('[') && text.parse::<Timestamp>().is_err())
    };
    let formats = DATE_FORMATS
        .iter()
        .flat_map(|date| TIME_FORMATS.map(|time| format!("{date}{time}")));
    let mut parsed = formats.filter_map(|format| strtime::parse(format, &text).ok()?.to_datetime().ok());
    // A two-digit year is not taken for the first century.
    iso().or_else(|| parsed.find(|civil: &DateTime| civil.year() >= 1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_includes_the_day_week_or_month_that_it_names() {
        let now = parse("2026-07-29T10:20:30Z", Millis(0)).unwrap();
        for (text, end) in [
            ("2026-07-01", "2026-07-01T23:59:59.999Z"),
            ("yesterday", "2026-07-28T23:59:59.999Z"),
            ("last week", "2026-07-26T23:59:59.999Z"),
            ("last month", "2026-06-30T23:59:59.999Z"),
            ("2026-07-01T00:00:00Z", "2026-07-01T00:00:00Z"),
            ("2 days ago", "2026-07-27T10:20:30Z"),
        ] {
            assert_eq!(parse_end(text, now), parse(end, now), "{text}");
        }
    }

    fn check(text: &str, expect: &str) {
        // A Wednesday.
        let now = Millis(
            "2026-07-29T10:20:30.123Z"
                .parse::<Timestamp>()
                .unwrap()
                .as_millisecond(),
        );
        let got = parse(text, now).map_or_else(|why| format!("error: {why}"), |at| at.to_string());
        assert!(got.starts_with(expect), "{text}: {got}");
    }

    #[test]
    fn all_forms_of_a_time_are_read() {
        for (texts, expect) in [
            (
                "2026-01-02T03:04:05Z|2026-01-02T03:04:05|2026-01-02 03:04:05 UTC",
                "2026-01-02T03:04:05.000Z",
            ),
            (
                "2026-01-02T03:04:05.678+02:00|2026-01-02T01:04:05.678901",
                "2026-01-02T01:04:05.678Z",
            ),
            (
                "2026-01-02|2026/1/2|January 2, 2026|2nd of Jan. 2026",
                "2026-01-02T00:00:00.000Z",
            ),
            (
                "Jan 2, 2026 at 3:04 PM|Fri, 02 Jan 2026 16:04:00 +0100",
                "2026-01-02T15:04:00.000Z",
            ),
            (
                "2026-01-02 18:00:00 +0100|2026-01-02 12:00:00 -05:00|2026-01-02 5pm|Friday, January 2, 2026 at 5 PM",
                "2026-01-02T17:00:00.000Z",
            ),
            ("30s", "2026-07-29T10:20:00.123Z"),
            ("5m|5 minutes ago", "2026-07-29T10:15:30.123Z"),
            ("2h|2h ago|past 2 hours|last 2h", "2026-07-29T08:20:30.123Z"),
            (
                "3d|3 days|three days ago|3days|P3D|in the past 3 days|3 days ago|the last 3 days",
                "2026-07-26T10:20:30.123Z",
            ),
            ("1w|a week ago|past week", "2026-07-22T10:20:30.123Z"),
            ("in 2 months", "2026-09-29T10:20:30.123Z"),
            ("Today", "2026-07-29T00:00:00.000Z"),
            ("yesterday", "2026-07-28T00:00:00.000Z"),
            ("this week", "2026-07-27T00:00:00.000Z"),
            ("last week", "2026-07-20T00:00:00.000Z"),
            ("this month", "2026-07-01T00:00:00.000Z"),
            ("last month", "2026-06-01T00:00:00.000Z"),
            ("last year", "2025-01-01T00:00:00.000Z"),
            ("recently", "2026-07-15T10:20:30.123Z"),
            ("03/04/2025|3.4.25|03-04-2025 10:30", "error: is ambiguous"),
            (
                "garbage|2026-13-01|2026-02-30||12:00|d|-3d|30 cats|5ms|March 4, 25|é",
                "error: is not a time",
            ),
            (
                "2026-01-02 03:04 PST|2026-01-02T03:04[Asia/Tokyo]",
                "error: is not a time",
            ),
        ] {
            texts.split('|').for_each(|text| check(text, expect));
        }
    }
}
