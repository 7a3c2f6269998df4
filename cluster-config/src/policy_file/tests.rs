use waggle_domain::governance::projects::List;

use super::*;

const SAMPLE: &str = r#"
[transcripts]
default_ttl_secs = 2592000
archive_grace_secs = 604800
max_decompressed_bytes = 16777216
auto_extract = false
sweep = { interval_secs = 600, batch_rows = 256, batch_bytes = 16777216 }
[transcripts.namespaces]
"team/audit" = { default_ttl_secs = 7776000, archive_grace_secs = 2592000, auto_extract = true }
"ephemeral/*" = { default_ttl_secs = 3600, archive_grace_secs = 300 }
"#;
const MORE: &str = r#"
"team/*" = { default_ttl_secs = 1209600, auto_extract = true }
"team/eng/*" = { archive_grace_secs = 86400, max_decompressed_bytes = 33554432 }
"team/eng/secret" = { default_ttl_secs = 0, auto_extract = false }
"ephemeral/keep" = { default_ttl_secs = -1, archive_grace_secs = 600 }
"*" = { default_ttl_secs = 5184000, max_decompressed_bytes = 8388608 }
"#;
const ZEROS: &str = r#"
[transcripts]
default_ttl_secs = 0
archive_grace_secs = -5
namespaces."*".default_ttl_secs = 0
namespaces."a/*".default_ttl_secs = 999999999999
"#;
const CLUSTER: &str = r#"
[transcripts]
default_ttl_secs = 86400
namespaces."team/*" = { default_ttl_secs = 100, max_decompressed_bytes = 4194304 }
"#;
const TENANT: &str = r#"transcripts.namespaces."*" = { default_ttl_secs = 200, archive_grace_secs = 3600 }"#;

fn policies(tenant: &str, cluster: &str) -> Policies {
    Policies {
        tenant: parse(tenant, Owner::Tenant).unwrap().policy,
        cluster: parse(cluster, Owner::Cluster).unwrap().policy,
    }
}

#[test]
fn each_setting_follows_the_precedence_on_its_own() {
    const DAY: u64 = 86_400;
    const MIB: u64 = 1 << 20;
    let more = format!("{SAMPLE}{MORE}");
    let more = more.as_str();
    let examples = [
        ("", "", "team/audit", [30 * DAY, 7 * DAY, 16 * MIB]),
        ("", SAMPLE, "team/audit", [90 * DAY, 30 * DAY, 16 * MIB]),
        ("", SAMPLE, "team/audit/2026", [30 * DAY, 7 * DAY, 16 * MIB]),
        ("", SAMPLE, "ephemeral/run-7", [3_600, 300, 16 * MIB]),
        ("", SAMPLE, "ephemeral", [3_600, 300, 16 * MIB]),
        ("", SAMPLE, "ephemeralx", [30 * DAY, 7 * DAY, 16 * MIB]),
        ("", more, "ops", [60 * DAY, 7 * DAY, 8 * MIB]),
        ("", more, "team/audit", [90 * DAY, 30 * DAY, 8 * MIB]),
        ("", more, "team/eng/inner/deep", [14 * DAY, DAY, 32 * MIB]),
        ("", more, "team/eng/secret", [14 * DAY, DAY, 32 * MIB]),
        ("", more, "team/eng/secret/x", [14 * DAY, DAY, 32 * MIB]),
        ("", more, "ephemeral/keep", [3_600, 600, 8 * MIB]),
        ("", ZEROS, "ops", [30 * DAY, 7 * DAY, 16 * MIB]),
        ("", ZEROS, "a/b", [3_650 * DAY, 7 * DAY, 16 * MIB]),
        ("", CLUSTER, "team/x", [100, 7 * DAY, 4 * MIB]),
        (TENANT, CLUSTER, "ops", [200, 3_600, 16 * MIB]),
        (TENANT, CLUSTER, "team/x", [200, 3_600, 4 * MIB]),
    ];
    for (number, (tenant, cluster, namespace, expected)) in (1..).zip(examples) {
        let policies = policies(tenant, cluster);
        let found = [settings::TTL, settings::GRACE, settings::CAP].map(|setting| setting.get(&policies, namespace));
        assert_eq!(found, expected, "example {number}");
        let extracts = policies.number("transcripts.auto_extract", namespace) == Some(1);
        assert_eq!(extracts, [2, 8, 9, 11].contains(&number), "example {number}");
    }
    assert_eq!(parse(ZEROS, Owner::Cluster).unwrap().warnings.len(), 4);
}

#[test]
fn a_bad_file_is_refused_with_all_its_problems() {
    let text = r#"
[transcript]
[transcripts]
ttl = 5
default_ttl_secs = 1.5
max_decompressed_bytes = 1000
sweep.interval_secs = 60
namespaces = { "te*m" = {}, "/a" = {}, "a/" = {}, "a/*/b" = {}, "Ops" = {}, "ops" = {} }
"#;
    let problems = parse(text, Owner::Tenant).unwrap_err();
    let expected = [
        "unknown section",
        "ttl: unknown key",
        "must be an integer",
        "between 65536",
        "cluster's policy",
        "'te*m'",
        "'/a'",
        "'a/'",
        "'a/*/b'",
        "appears twice",
    ];
    for words in expected {
        assert!(problems.iter().any(|problem| problem.contains(words)), "{words}");
    }
    assert_eq!(problems.len(), expected.len(), "{problems:?}");
}

#[test]
fn a_rendered_policy_reads_back_also_with_bom_and_crlf() {
    let text = format!("{SAMPLE}{MORE}[replay]\nmax_reflection_depth = 0");
    let policy = parse(&text, Owner::Cluster).unwrap().policy;
    let saved = format!("\u{feff}{}", render(&policy).replace('\n', "\r\n"));
    assert_eq!(parse(&saved, Owner::Cluster).unwrap().policy, policy);
}

#[test]
fn a_file_replaces_its_sections_and_keeps_share_rules() {
    let mut policy = policies(TENANT, "").tenant;
    policy.set("share.peer", "*".parse().unwrap(), Some(3));
    parse("", Owner::Tenant).unwrap().apply_to(&mut policy);
    assert_eq!(policy.settings.keys().collect::<Vec<_>>(), ["share.peer"]);
}

#[test]
fn a_file_ends_no_protection_by_omitting_it() {
    let first = "[redaction]\nmask = ['email']\n[approvals]\nhold = true\n[trash]\ndays = 30\n[repositories]\nshared = ['shop']\n";
    let mut policy = parse(first, Owner::Tenant).unwrap().policy;
    let before = policy.clone();
    parse("", Owner::Tenant).unwrap().apply_to(&mut policy);
    assert_eq!(policy, before);

    parse("[redaction]\n[approvals]\n[trash]\n[repositories]\n", Owner::Tenant)
        .unwrap()
        .apply_to(&mut policy);
    assert_eq!(policy.texts.keys().collect::<Vec<_>>(), ["repositories.shared"]);
    assert_eq!(policy.resolve("approvals.hold", ""), None);
}

#[test]
fn an_explanation_names_the_table_that_decided() {
    let explained = explain(&policies(TENANT, CLUSTER), &List::default().names_for_rules("team/x"));
    let source = |name: &str| explained.iter().find(|one| one.name == name).unwrap().source.clone();
    assert_eq!(source(settings::TTL.name), r#"tenant [transcripts.namespaces."*"]"#);
    assert_eq!(
        source(settings::CAP.name),
        r#"cluster [transcripts.namespaces."team/*"]"#
    );
    assert_eq!(source(settings::REFLECTION_DEPTH.name), "default");
}

#[test]
fn an_explanation_gives_the_defaults_that_are_enforced() {
    let value = |policies: &Policies, name: &str| {
        let found = explain(policies, &List::default().names_for_rules(""))
            .into_iter()
            .find(|one| one.name == name);
        found.unwrap().value
    };
    let mut all = policies("", "");
    assert_eq!(value(&all, "redaction.mask"), r#"["credentials"]"#);
    assert_eq!(value(&all, "repair.in_place"), "false");
    // What a cluster gets that is created with format 6.
    all.cluster
        .set("defaults.repair_in_place", Pattern::document(), Some(1));
    assert_eq!(value(&all, "repair.in_place"), "true");
}
