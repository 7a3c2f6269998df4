//! The secret detector against model-labelled spellings, which were written without sight of it. No value in them is real. Each
//! secret is stored in parts, so that scanners do not report these files.

use serde_json::Value;
use waggle_language::extract::secrets::find_secrets;

fn cases(file: &str) -> impl Iterator<Item = Value> {
    file.lines()
        .map(|line| serde_json::from_str(line).expect("a JSON line"))
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

fn is_masked_whole(case: &Value) -> bool {
    let secret: String = case["secret"].as_array().expect("parts").iter().map(text).collect();
    let (before, after) = (text(&case["before"]), text(&case["after"]));
    let found = find_secrets(&format!("{before}{secret}{after}"));
    found
        .iter()
        .any(|span| span.start <= before.len() && span.end >= before.len() + secret.len())
}

#[test]
fn at_least_95_percent_of_the_spellings_are_masked_whole() {
    for file in [
        include_str!("secrets/development.jsonl"),
        include_str!("secrets/held-out.jsonl"),
    ] {
        let (all, masked) = (cases(file).count(), cases(file).filter(is_masked_whole).count());
        println!("{masked} of {all}");
        assert!(all == 200 && masked >= 190, "{masked} of {all}");
    }
}

#[test]
fn text_that_only_resembles_a_secret_is_rarely_masked() {
    let benign = include_str!("secrets/benign.jsonl");
    let masked = cases(benign).filter(|case| !find_secrets(text(&case["text"])).is_empty());
    let (all, masked) = (cases(benign).count(), masked.count());
    println!("{masked} of {all}");
    assert!(all == 240 && masked <= 4, "{masked} of {all}");
}

/// A detector that is quadratic on one of these would run into the test runner's time limit.
#[test]
fn a_secret_is_found_after_a_megabyte_of_near_matches() {
    for unit in [
        "password ",
        "token=\"",
        "a://b:",
        "--key ",
        "-----BEGIN ",
        "a_",
        "eyJ.",
        "key: [",
        "-p${",
        "-u=a:${",
    ] {
        let text = format!(
            "{} {}\n\nDB_PASSWORD=Marmalade2023x",
            if unit.starts_with("-p") { "mysql" } else { "curl" },
            unit.repeat((1 << 20) / unit.len())
        );
        assert_eq!(
            find_secrets(&text).last().map(|span| span.end),
            Some(text.len()),
            "{unit}"
        );
    }
}
