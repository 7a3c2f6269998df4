//! What is found, and what is talk about secrets only.

use super::*;

fn kinds(text: &str) -> Vec<(&'static str, &str)> {
    find_secrets(text)
        .iter()
        .map(|secret| (secret.kind.word(), &text[secret.start..secret.end]))
        .collect()
}

#[test]
fn secrets_are_found_with_their_kind() {
    let own = format!("wg_live_{}_{}_{}", "a".repeat(12), "B".repeat(43), "c".repeat(6));
    assert_eq!(
        kinds(&format!("the key {own}.")),
        [("api_key", format!("{own}.").as_str())]
    );
    assert_eq!(
        kinds("use AKIAABCDEFGHIJKLMNOP now"),
        [("api_key", "AKIAABCDEFGHIJKLMNOP")]
    );
    let token = format!("eyJ{}.{}.{}", "a".repeat(20), "b".repeat(20), "c".repeat(20));
    assert_eq!(kinds(&token), [("json_web_token", token.as_str())]);
    assert_eq!(
        kinds("db postgres://u:p@host/x"),
        [("credentials", "postgres://u:p@host/x")]
    );
    assert_eq!(
        kinds("password=hunter2 and api key: abc123def"),
        [("password", "password=hunter2"), ("password", "abc123def")]
    );
}

#[test]
fn a_private_key_ends_at_its_own_end() {
    let block = "-----BEGIN RSA PRIVATE KEY-----\nMIIabc\n-----END RSA PRIVATE KEY-----";
    assert_eq!(kinds(&format!("before {block} after")), [("private_key", block)]);
    assert_eq!(
        kinds("x -----BEGIN PRIVATE KEY-----\nMIIabc"),
        [("private_key", "-----BEGIN PRIVATE KEY-----\nMIIabc")]
    );
}

#[test]
fn what_stands_before_a_private_key_ends_by_itself() {
    let certificate = "-----BEGIN CERTIFICATE-----\nMIIcert\n-----END CERTIFICATE-----";
    let key = "-----BEGIN PRIVATE KEY-----\nMIIkey\n-----END PRIVATE KEY-----";
    assert_eq!(kinds(&format!("{certificate}\n{key}\nafter")), [("private_key", key)]);
    assert_eq!(
        kinds(&format!("{certificate} password=hunter2")),
        [("password", "password=hunter2")]
    );
    assert_eq!(
        kinds(&format!("{key}{key}")),
        [("private_key", key), ("private_key", key)]
    );
    let compact =
        r#"{"password":"hunter2","key":"-----BEGIN PRIVATE KEY-----\nMII\n-----END PRIVATE KEY-----","pwd":"abcd"}"#;
    let found: Vec<&str> = kinds(compact).iter().map(|(kind, _)| *kind).collect();
    assert_eq!(found, ["password", "private_key", "password"]);
}

#[test]
fn secrets_are_found_between_other_characters() {
    let token = format!("ghp_{}7", "a".repeat(30));
    let key = format!("sk-{}7", "b".repeat(30));
    for (text, secret) in [
        (
            format!("clone https://{token}@github.com/o/r"),
            ("api_key", token.as_str()),
        ),
        (format!("client=OpenAI(\"{key}\")"), ("api_key", key.as_str())),
        (
            r#"{"user":"bob","password":"hunter2"}"#.to_owned(),
            ("password", r#""password":"hunter2""#),
        ),
        ("Id=sa;Password=hunter2;".to_owned(), ("password", "Password=hunter2")),
        (
            "see https://x/?api_key=abc123".to_owned(),
            ("password", "api_key=abc123"),
        ),
    ] {
        assert_eq!(kinds(&text), [secret], "{text}");
    }
}

#[test]
fn talk_about_secrets_is_none() {
    for text in [
        "read https://example.org/sk-learn-for-beginners-and-others",
        r#"{"key":"user_id","token":"bucket"}"#,
        "-----BEGIN PUBLIC KEY-----\nMIIpublic\n-----END PUBLIC KEY-----",
        "the password policy",
        "API key rotation plan",
        "a token bucket",
        "wg_short_key",
        "key: value",
        "the staging password : redacted:credentials",
        "deploy with [secret:api_key], not [secret:password].",
    ] {
        assert_eq!(kinds(text), [], "{text}");
    }
}

#[test]
fn a_name_makes_a_value_a_secret() {
    for (name, value, expected) in [
        ("password", "correct horse", true),
        ("DB_PASSWORD", "hunter2", true),
        ("client-secret", "hunter2", true),
        ("api_key", "hunter", true),
        ("access_token", "a1b2c3d4", true),
        ("primary_key", "user_id", false),
        ("token", "bucket", false),
        ("monkey", "hunter2", false),
        ("passwords_policy", "hunter2", false),
        ("password", "[secret:password]", false),
        ("pin", "1", false),
    ] {
        assert_eq!(is_named_secret(name, value), expected, "{name} {value}");
    }
}
