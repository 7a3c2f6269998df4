use std::collections::BTreeMap;

use waggle_domain::governance::policy::{Pattern, Policies};

use super::{Error, Pass, covers};

/// A cluster policy with these lists for `team/*`.
fn policies(lists: &[(&str, &str)]) -> Policies {
    let mut policies = Policies::default();
    for (action, entries) in lists {
        let pattern: Pattern = "team/*".parse().unwrap();
        let entries: Vec<String> = entries.split(' ').map(str::to_owned).collect();
        let values = BTreeMap::from([(pattern, entries)]);
        policies.cluster.texts.insert(format!("redaction.{action}"), values);
    }
    policies
}

fn redacted(policies: &Policies, namespace: &str, text: &str) -> Result<String, Error> {
    let mut text = text.to_owned();
    Pass::new(policies, &|| false).text(namespace, "content", &mut text)?;
    Ok(text)
}

#[test]
fn matches_are_masked_and_a_second_pass_changes_nothing() {
    for (rules, text, expected) in [
        ("baseline", "mail ana@example.com.", "mail [REDACTED:email]."),
        ("baseline", "番号123-45-6789です", "番号[REDACTED:us_ssn]です"),
        ("baseline", "4111 1111 1111 1111 ok", "[REDACTED:card_like] ok"),
        ("baseline", "eyJhbGc.eyJzdWI.c2ln", "[REDACTED:jwt]"),
        ("baseline", "port 5432, v1.2.3", "port 5432, v1.2.3"),
        ("credentials", "use password=hunter2", "use [REDACTED:credentials]"),
        ("card:luhn=[0-9]{16}", "4111111111111111", "[REDACTED:card]"),
        ("card:luhn=[0-9]{16}", "4111111111111112", "4111111111111112"),
        (
            "card:luhn=(?:[0-9]-?){13,19}",
            "4111-1111-1111-1111-12",
            "[REDACTED:card]-12",
        ),
        ("one=abc two=bcde", "-abcde-abc", "-[REDACTED:one]-[REDACTED:one]"),
        ("caps=[A-Z]{4,}", "a LOUD word", "a [REDACTED:caps] word"),
        ("pin=[0-9]{4}", "[REDACTED:1234]", "[REDACTED:[REDACTED:pin]]"),
    ] {
        let policies = policies(&[("mask", rules)]);
        assert_eq!(redacted(&policies, "team/a", text).unwrap(), expected);
        assert_eq!(redacted(&policies, "team/a", expected).unwrap(), expected);
        assert_eq!(redacted(&policies, "teams", text).unwrap(), text);
        assert!(covers(&policies, "team") && !covers(&policies, "teams"));
    }
}

#[test]
fn a_refusal_names_the_rule_and_a_flag_changes_nothing() {
    let policies = policies(&[("refuse", "us_ssn"), ("flag", "email")]);
    let message = redacted(&policies, "team", "123-45-6789").unwrap_err().to_string();
    assert!(message.contains("us_ssn") && !message.contains("6789"), "{message}");

    let mut pass = Pass::for_report(&policies);
    let mut text = "a@example.com 123-45-6789".to_owned();
    pass.text("team", "content", &mut text).unwrap();
    assert_eq!(text, "a@example.com [REDACTED:us_ssn]");
    assert_eq!(pass.counts().values().sum::<u64>(), 2);
}

#[test]
fn a_timeout_and_an_unknown_rule_fail_closed() {
    let known = policies(&[("mask", "email")]);
    let late = Pass::new(&known, &|| true).text("team", "content", &mut "text".to_owned());
    assert_eq!(late, Err(Error::Timeout("email".to_owned())));
    let unknown = policies(&[("mask", "of_a_later_release")]);
    assert_eq!(redacted(&unknown, "team", "text"), Err(Error::InvalidRule));
}

#[test]
fn json_keys_and_numbers_are_masked_without_losing_a_member() {
    let policies = policies(&[("mask", "baseline credentials")]);
    let mut json = r#"{"a@x.org":1,"b@x.org":2,"n":[4111111111111111],"password":"open sesame"}"#.to_owned();
    Pass::for_report(&policies)
        .json_text("team", "metadata", &mut json)
        .unwrap();
    let expected = serde_json::json!({
        "[REDACTED:email]": 1,
        "[REDACTED:email]#2": 2,
        "n": ["[REDACTED:card_like]"],
        "password": "[REDACTED:credentials]",
    });
    assert_eq!(json, expected.to_string());
}

#[test]
fn spans_follow_the_edits() {
    let policies = policies(&[("mask", "n=[0-9]+")]);
    let mut text = "ab 123 cd 4 ef".to_owned();
    let edits = Pass::for_report(&policies).text("team", "text", &mut text).unwrap();
    for (start, end, expected) in [
        (0, 3, "ab "),
        (3, 6, "[REDACTED:n]"),
        (4, 5, "[REDACTED:n]"),
        (6, 10, " cd "),
        (7, 14, "cd [REDACTED:n] ef"),
    ] {
        assert_eq!(&text[edits.start(start) as usize..edits.end(end) as usize], expected);
    }
}
