use std::collections::BTreeMap;

use waggle_domain::governance::policy::{Pattern, Policies};

use waggle_domain::governance::projects::PolicyView;

use super::{Error, Pass, Texts};

/// A cluster policy with these lists for `team/*`.
fn policies(lists: &[(&str, &str)]) -> PolicyView {
    let mut policies = Policies::default();
    for (action, entries) in lists {
        let pattern: Pattern = "team/*".parse().unwrap();
        let entries: Vec<String> = entries.split_whitespace().map(str::to_owned).collect();
        let values = BTreeMap::from([(pattern, entries)]);
        policies.cluster.texts.insert(format!("redaction.{action}"), values);
    }
    PolicyView::new(policies)
}

fn redacted(policies: &PolicyView, namespace: &str, text: &str) -> Result<String, Error> {
    let mut text = text.to_owned();
    Pass::new(policies, Texts::New, &|| false).text(namespace, "content", &mut text)?;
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
        assert_eq!(redacted(&policies, "team/Key Accounts", text).unwrap(), expected);
        let stored = Pass::new(&policies, Texts::Stored, &|| false);
        assert!(stored.covers("team") && !stored.covers("teams"));
    }
}

#[test]
fn credentials_are_masked_unless_a_policy_says_otherwise() {
    let text = "use password=hunter2";
    let masked = "use [REDACTED:credentials]";
    for (lists, expected) in [
        (&[][..], masked),
        (&[("mask", "email")], masked),
        (&[("mask", "")], text),
        (&[("mask", "email"), ("flag", "credentials")], text),
    ] {
        assert_eq!(redacted(&policies(lists), "team", text).unwrap(), expected, "{lists:?}");
    }
    let mut stored = "use password=hunter2 <private>now</private>".to_owned();
    let edits = Pass::new(&policies(&[]), Texts::Stored, &|| false).text("team", "content", &mut stored);
    assert!(edits.unwrap().is_empty());
}

#[test]
fn new_text_loses_what_is_private() {
    for (text, expected) in [
        ("a <private>b</private> c", "a  c"),
        ("a <PRIVATE>b <private>c</private> d</Private> e", "a  e"),
        ("a <private>password=hunter2</private>", "a "),
        ("a <private>b", "a "),
        ("a <Private>b <private>c</private> d", "a "),
        ("Key<Private> and `<private>`", "Key<Private> and `<private>`"),
        ("Key<Private> <private>b</private> c", "Key<Private>  c"),
    ] {
        assert_eq!(redacted(&policies(&[]), "team", text).unwrap(), expected);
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
    let late = Pass::new(&known, Texts::New, &|| true).text("team", "content", &mut "text".to_owned());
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
