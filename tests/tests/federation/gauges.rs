//! The exporter drops a gauge that is not set again, so every one that an alert reads must be kept up.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use waggle_tests::metrics;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};

const RULES: &str = include_str!("../../../deploy/prometheus/alerts.yaml");
const GAUGE_SECONDS: u64 = 20;
/// These servers have no such series. Each is set in the same place as the one beside it.
const SET_WITH: [(&str, &str); 3] = [
    (
        "waggle_backup_last_success_timestamp_seconds",
        "waggle_cluster_created_timestamp_seconds",
    ),
    (
        "waggle_certificate_overdue_at_seconds",
        "waggle_certificate_expires_at_seconds",
    ),
    ("waggle_cause", "waggle_condition"),
];

fn gauges_of_the_rules() -> BTreeSet<&'static str> {
    let mut names = BTreeSet::from_iter(RULES.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
    names.retain(|name| name.starts_with("waggle_") || name.starts_with("process_"));
    names.retain(|name| !name.ends_with("_total") && !name.ends_with("_bucket"));
    for (absent, beside) in SET_WITH {
        assert!(names.remove(absent) && names.contains(beside), "{absent}");
    }
    names
}

async fn has_all(admin_urls: &[String]) -> Result<()> {
    let mut missing = gauges_of_the_rules();
    for url in admin_urls {
        let page = metrics::page(url).await?;
        missing.retain(|name| !page.contains(&format!("# TYPE {name} gauge")));
    }
    ensure!(missing.is_empty(), "no series of {missing:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_gauge_of_an_alert_expires_between_its_updates() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let age = GAUGE_SECONDS.to_string();
    let settings = [
        ("WAGGLE_GAUGE_SECONDS", age.as_str()),
        ("WAGGLE__NODE__FEDERATION_VERIFY_INTERVAL", "30s"),
    ];
    let one = Dev::start_in(&folder.path().join("a"), &[], &settings)?;
    // Only separate processes have certificates.
    let two = Dev::start_in(
        &folder.path().join("b"),
        &["--gateways", "2", "--shards", "1"],
        &settings,
    )?;
    let a = Site::of(&one.ready)?;
    let b = Site::of(&two.ready)?;
    a.join(&b, None).await?;
    a.run("share b *").await?;
    b.run("share a *").await?;
    let urls = [one.admin_url.clone(), two.admin_url.clone()];
    eventually(async || has_all(&urls).await).await?;
    for _ in 0..GAUGE_SECONDS / 2 + 3 {
        tokio::time::sleep(Duration::from_secs(2)).await;
        has_all(&urls).await?;
    }
    one.stop().and(two.stop())
}
