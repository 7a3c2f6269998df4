//! Sign-ins over months of a simulated clock. `WAGGLE_SEED` chooses other days. tests/mcp/oauth has the protocol's tests.

mod provider;
mod site;

use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use waggle_tests::site::eventually;
use waggle_tests::texts::Dice;

use provider::Provider;
use site::{Ahead, Browser, Site};

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

async fn with_provider(clock: &Arc<Ahead>, tasks: &mut JoinSet<()>) -> Result<(Site, Arc<Provider>)> {
    let provider = Provider::start(clock, tasks).await?;
    Ok((Site::start(clock, &settings_for(&provider)).await?, provider))
}

fn settings_for(provider: &Provider) -> [(&'static str, &str); 6] {
    [
        ("GATEWAY__PUBLIC_URL", "http://127.0.0.1"),
        ("OIDC__ISSUER", &provider.issuer),
        ("OIDC__ALGORITHMS", "ES256"),
        ("OIDC__GRANTS", "staff -> dev graph:read graph:write"),
        ("SIGN_IN__PROVIDER_CLIENT_ID", "gateway"),
        ("SIGN_IN__ALLOWED_DOMAINS", "example.org"),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn under_a_provider_no_sign_in_by_invitation_or_key_is_renewed() -> Result<()> {
    let (clock, mut tasks) = (Arc::default(), JoinSet::new());
    let site = Site::start(&clock, &[]).await?;
    let key = site.dev.ready["api_key"].as_str().context("a key")?.to_owned();
    let mut sign_ins = Vec::new();
    for secret in [site.invite("Hana").await?, key.clone()] {
        sign_ins.push(site.sign_in(&mut Browser::new(), &secret).await?);
    }

    let provider = Provider::start(&clock, &mut tasks).await?;
    let site = site.restart(&clock, &settings_for(&provider)).await?;
    for tokens in &sign_ins {
        let refusal = site.renew(tokens).await?;
        assert_eq!(refusal["error"], "invalid_grant");
        assert!(refusal.to_string().contains("sign in again"), "{refusal}");
    }
    assert_eq!(site.get("/api/me", &key).await?.0, 200);

    // A provider that was configured by mistake locks nobody out for good.
    let site = site.restart(&clock, &[]).await?;
    assert!(site.renew(&sign_ins[0]).await?["access_token"].is_string());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_studio_opens_without_consent_and_not_for_an_administrator() -> Result<()> {
    let site = Site::start(&Arc::default(), &[]).await?;
    let mut browser = Browser::new();
    let unknown = site.open_studio(&browser, "none").await?;
    assert!(unknown.is_some_and(|to| to.contains("error=login_required")));

    site.sign_in(&mut browser, &site.invite("Hana").await?).await?;
    let known = site.open_studio(&browser, "none").await?;
    assert!(known.is_some_and(|to| to.contains("/studio/?") && to.contains("code=")));
    assert_eq!(site.open_studio(&browser, "consent").await?, None);

    let invitation =
        json!({"tenant_id": "dev", "name": "Ola", "scopes": ["graph:read", "admin:read"], "expires_in_days": 0});
    let invited = site.admin("POST", "/api/admin/invitations", &invitation).await?;
    let mut administrators = Browser::new();
    site.sign_in(
        &mut administrators,
        invited["invitation"].as_str().context("an invitation")?,
    )
    .await?;
    assert_eq!(site.open_studio(&administrators, "none").await?, None);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn studio_goes_straight_to_the_provider_and_asks_for_no_offline_access() -> Result<()> {
    let (clock, mut tasks) = (Arc::default(), JoinSet::new());
    let (site, provider) = with_provider(&clock, &mut tasks).await?;
    let to = site.open_studio(&Browser::new(), "none").await?.context("a redirect")?;
    assert!(to.starts_with(&provider.issuer), "{to}");
    assert!(!to.contains("offline") && !to.contains("prompt=consent"), "{to}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_provider_the_error_page_leads_back_to_studio() -> Result<()> {
    let (clock, mut tasks) = (Arc::default(), JoinSet::new());
    let provider = Provider::start(&clock, &mut tasks).await?;
    tasks.shutdown().await;
    let site = Site::start(&clock, &settings_for(&provider)).await?;
    let page = site.request_of_studio(&Browser::new(), "none").await?.text().await?;
    assert!(page.contains("/studio/?error="), "{page}");
    Ok(())
}

async fn me(site: &Site, tokens: &Value) -> Result<(u16, Value)> {
    site.get("/api/me", tokens["access_token"].as_str().context("an access token")?)
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn in_120_days_no_sign_in_ends_unannounced_and_a_removal_still_counts_at_once() -> Result<()> {
    let (clock, mut tasks) = (Arc::default(), JoinSet::new());
    let (site, provider) = with_provider(&clock, &mut tasks).await?;
    let mut dice = Dice::new(std::env::var("WAGGLE_SEED").map_or(Ok(1), |seed| seed.parse())?);
    let mut tokens = site.sign_in(&mut Browser::new(), "").await?;
    let (mut is_warned, mut sign_ins, mut bridged, mut confirmed_at) = (false, 1, 0, 0);
    let mut first_failure = None;
    while clock.seconds() < 120 * DAY {
        clock.advance(match dice.roll() % 20 {
            0 => DAY + dice.roll() % (3 * DAY),
            1..=9 => 15 * MINUTE + dice.roll() % HOUR,
            _ => HOUR + dice.roll() % (16 * HOUR),
        });
        let (now, is_down, is_lost) = (
            clock.seconds(),
            dice.roll().is_multiple_of(6),
            dice.roll().is_multiple_of(5),
        );
        provider.switches.lock().expect("switches").is_down = is_down;
        // The renewal that ends a long outage may not have waited for its check.
        let may_fail = first_failure.is_some_and(|at| now - at + 5 * MINUTE >= 4 * HOUR);
        // Real seconds pass too, so a check may be due slightly earlier.
        if is_down && now - confirmed_at + 5 * MINUTE >= HOUR {
            first_failure.get_or_insert(now);
        } else if now - confirmed_at >= HOUR {
            (first_failure, confirmed_at) = (None, now);
        }
        let responses = try_join_all((0..=dice.roll() % 3).map(|_| site.renew(&tokens))).await?;
        site.checks_have_ended().await?;
        let (first, day) = (&responses[0], now / DAY);
        ensure!(
            may_fail
                || responses
                    .iter()
                    .all(|one| one["refresh_token"] == first["refresh_token"]),
            "day {day}: {responses:?}"
        );
        match first["error"].as_str() {
            None if is_lost => {}
            None => {
                tokens = first.clone();
                let (status, me) = me(&site, &tokens).await?;
                is_warned = me["warnings"].to_string().contains("sign_in_expiring");
                ensure!(status == 200 && (!is_warned || day >= 82), "day {day}: {me}");
                bridged += u32::from(first_failure.is_some());
            }
            Some("temporarily_unavailable") if may_fail => {}
            Some("invalid_grant") if is_warned && day >= 89 => {
                provider.switches.lock().expect("switches").is_down = false;
                tokens = site.sign_in(&mut Browser::new(), "").await?;
                (is_warned, sign_ins, first_failure, confirmed_at) = (false, sign_ins + 1, None, now);
            }
            Some(_) => bail!("day {day}: {first}"),
        }
    }
    ensure!(
        sign_ins == 2 && bridged > 0,
        "{sign_ins} sign-ins, {bridged} renewals in an outage"
    );

    provider.switches.lock().expect("switches").is_down = false;
    site.renew(&tokens).await?;
    site.checks_have_ended().await?;
    tokens = site.renew(&tokens).await?;
    let person = me(&site, &tokens).await?.1["person"]["id"].take();
    let path = format!(
        "/api/admin/people/{}?tenant_id=dev",
        person.as_str().context("a person")?
    );
    provider.switches.lock().expect("switches").is_down = true;
    eventually(async || site.admin("DELETE", &path, &json!({})).await).await?;
    clock.advance(5);
    ensure!(me(&site, &tokens).await?.0 == 401 && site.renew(&tokens).await?["error"] == "invalid_grant");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_is_bridged_for_four_hours_and_a_refused_offline_scope_is_left_out() -> Result<()> {
    let (clock, mut tasks) = (Arc::default(), JoinSet::new());
    let (site, provider) = with_provider(&clock, &mut tasks).await?;
    let mut tokens = site.sign_in(&mut Browser::new(), "").await?;
    provider.switches.lock().expect("switches").is_down = true;
    for seconds in [3 * DAY, 3 * HOUR] {
        clock.advance(seconds);
        tokens = site.renew(&tokens).await?;
        site.checks_have_ended().await?;
        ensure!(me(&site, &tokens).await?.0 == 200);
    }
    clock.advance(HOUR);
    let (refusal, status) = (
        site.renew(&tokens).await?,
        site.admin("GET", "/status", &json!({})).await?,
    );
    ensure!(refusal["error"] == "temporarily_unavailable", "{refusal}");
    ensure!(
        [refusal, status]
            .iter()
            .all(|said| said.to_string().contains("identity provider"))
    );
    provider.switches.lock().expect("switches").is_down = false;
    site.renew(&tokens).await?;
    site.checks_have_ended().await?;
    ensure!(me(&site, &site.renew(&tokens).await?).await?.0 == 200);
    ensure!(site.admin("GET", "/status", &json!({})).await?["warnings"] == json!([]));

    provider.switches.lock().expect("switches").refuses_offline_access = true;
    let unchecked = site.sign_in(&mut Browser::new(), "").await?;
    clock.advance(DAY);
    ensure!(site.renew(&unchecked).await?["error"] == "invalid_grant");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_persons_browser_lasts_while_their_client_is_in_use() -> Result<()> {
    let clock = Arc::default();
    let site = Site::start(&clock, &[]).await?;
    let (mut active, mut idle) = (Browser::new(), Browser::new());
    let mut tokens = site.sign_in(&mut active, &site.invite("Ana").await?).await?;
    site.sign_in(&mut idle, &site.invite("Ben").await?).await?;
    for _ in 0..12 {
        clock.advance(7 * DAY);
        tokens = site.renew(&tokens).await?;
    }
    clock.advance(36 * DAY);
    ensure!(site.renew(&tokens).await?["error"] == "invalid_grant");
    site.sign_in(&mut active, "").await?;
    ensure!(site.allow(&mut idle, "waggle", "").await?.is_err());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_invitation_ends_the_unused_one_and_no_sign_in() -> Result<()> {
    let site = Site::start(&Arc::default(), &[]).await?;
    let tokens = site.sign_in(&mut Browser::new(), &site.invite("Ana").await?).await?;
    let (_, me) = site
        .get("/api/me", tokens["access_token"].as_str().context("a token")?)
        .await?;
    let again = json!({"tenant_id": "dev", "name": "Ana", "person": me["person"]["id"]});
    let lost = site.admin("POST", "/api/admin/invitations", &again).await?;
    let last = site.admin("POST", "/api/admin/invitations", &again).await?;
    assert_eq!(
        (&lost["ended_key_ids"], &last["ended_key_ids"]),
        (&json!(null), &json!([lost["key_id"]]))
    );
    let listed = site.admin("GET", "/api/admin/keys", &json!({})).await?;
    let keys = listed["keys"].as_array().into_iter().flatten();
    let pending = keys.filter(|key| !key["invited_until"].is_null());
    assert_eq!(
        Vec::from_iter(pending.map(|key| (&key["key_id"], &key["invited_until"]))),
        [(&last["key_id"], &last["expires_at"])]
    );
    let [lost, last] = [&lost, &last].map(|one| one["invitation"].as_str().unwrap_or_default());
    let page = site.allow(&mut Browser::new(), "waggle", lost).await?;
    ensure!(page.is_err_and(|page| page.contains("Get a code")));
    site.sign_in(&mut Browser::new(), last).await?;
    ensure!(site.renew(&tokens).await?["error"].is_null());
    Ok(())
}

/// Two procedures of SECURITY.md.
#[tokio::test(flavor = "multi_thread")]
async fn the_operator_replaces_an_administrator_whose_laptop_is_lost() -> Result<()> {
    let site = Site::start(&Arc::default(), &[]).await?;
    let operator = waggle_tests::operator::Operator::of(&site.dev)?;
    let mut sign_ins = Vec::new();
    for invite in ["person invite Ana", "person invite Ana --again", "person invite Ben"] {
        let invited = operator.run(invite).await?;
        let invitation = invited["invitation"].as_str().context("an invitation")?;
        let tokens = site.sign_in(&mut Browser::new(), invitation).await?;
        let token = tokens["access_token"].as_str().context("a token")?.to_owned();
        assert_eq!(site.get("/api/me", &token).await?.0, 200);
        sign_ins.push((invited, token));
    }
    let (lost, token) = &sign_ins[0];
    let id = lost["key_id"].as_str().context("a key")?;
    let of_cluster = waggle_tests::operator::Operator::of_cluster(&site.dev)?;
    of_cluster.run(&format!("key revoke --api-key-id {id}")).await?;
    eventually(async || {
        ensure!(
            site.get("/api/me", token).await?.0 == 401,
            "the lost laptop still works"
        );
        Ok(())
    })
    .await?;
    assert_eq!(site.get("/api/me", &sign_ins[1].1).await?.0, 200);

    let team = operator.run("person promote Ben").await?;
    let (_, ben) = site.get("/api/me", &sign_ins[2].1).await?;
    assert_eq!(team["administrators"], json!([ben["person"]["id"]]), "{team}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn codes_invitations_registrations_and_grants_have_their_limits() -> Result<()> {
    let clock = Arc::<Ahead>::default();
    let site = Site::start(&clock, &[]).await?;
    let (browser, key) = (&mut Browser::new(), site.dev.api_key.as_str());
    let (unused, used) = (site.register().await?, site.register().await?);
    let (early, late) = (site.invite("Ana").await?, site.invite("Ben").await?);
    ensure!(site.allow(browser, &used, key).await?.is_ok());
    let code = site.allow(browser, "waggle", key).await?.map_err(anyhow::Error::msg)?;
    let device = site.post("/oauth/device", &[]).await?;
    let device = [
        ("grant_type", "urn:ietf:params:oauth:grant-type:device_code"),
        ("device_code", device["device_code"].as_str().context("a device code")?),
    ];
    clock.advance(2 * MINUTE);
    ensure!(site.redeem(&code).await?["error"] == "invalid_grant");
    ensure!(site.post("/oauth/token", &device).await?["error"] == "authorization_pending");
    clock.advance(13 * MINUTE);
    ensure!(site.post("/oauth/token", &device).await?["error"] == "expired_token");
    clock.advance(6 * DAY);
    site.sign_in(browser, &early).await?;
    clock.advance(15 * MINUTE);
    ensure!(
        site.allow(browser, "waggle", &early).await?.is_err(),
        "an invitation can be repeated only briefly"
    );
    clock.advance(DAY);
    ensure!(site.allow(browser, "waggle", &late).await?.is_err());
    // Ana is signed in there, so the key would lead to a question.
    let browser = &mut Browser::new();
    ensure!(site.allow(browser, &unused, key).await?.is_err());
    ensure!(site.allow(browser, &used, key).await?.is_ok());
    clock.advance(400 * DAY);
    let key = &site.invite("Cleo").await?;
    ensure!(site.allow(browser, &used, key).await?.is_err());

    // The browser is one of her hundred grants.
    let mut all = vec![site.sign_in(browser, key).await?];
    for _ in 0..99 {
        clock.advance(1);
        all.push(site.sign_in(browser, "").await?);
    }
    ensure!(site.renew(&all[0]).await?["error"] == "invalid_grant");
    ensure!(site.renew(&all[1]).await?["error"].is_null());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unexplained_refusal_suspends_access_and_keeps_the_sign_in() -> Result<()> {
    let clock = Arc::default();
    let mut tasks = JoinSet::new();
    let (site, provider) = with_provider(&clock, &mut tasks).await?;
    let tokens = site.sign_in(&mut Browser::new(), "").await?;
    clock.advance(DAY);
    for (refuses, error) in [(true, json!("temporarily_unavailable")), (false, Value::Null)] {
        provider.switches.lock().expect("switches").refuses_without_a_reason = refuses;
        eventually(async || {
            let reply = site.renew(&tokens).await?;
            ensure!(reply["error"] == error, "{reply}");
            Ok(())
        })
        .await?;
    }
    Ok(())
}
