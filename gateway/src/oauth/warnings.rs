//! What keeps people from signing in, for the operator.

use std::time::Duration;

use tokio::time::Instant;

use crate::state::App;

/// How long a starting gateway waits to learn its cluster's format.
const PLACEMENT_TIME_MAX: Duration = Duration::from_secs(10);

pub(crate) fn warnings(app: &App) -> Vec<String> {
    let mut all = app.warnings.get().cloned().unwrap_or_default();
    let server = app.oauth.get();
    let of_keys = app.auth.oidc().and_then(|oidc| Some(oidc.keys.failure()?.to_string()));
    if let Some(why) = of_keys.or_else(|| server?.provider_failure.lock().clone()) {
        all.push(format!(
            "the last request to the identity provider failed: {}; check the provider, and the sections [oidc] and [sign_in]",
            why.replace(char::is_control, " ")
        ));
    }
    all
}

pub(crate) async fn log_warnings(app: &App) {
    let configured = app.warnings.get().map(Vec::as_slice).unwrap_or_default();
    configured.iter().for_each(|warning| tracing::warn!("{warning}"));
    if app.oauth.get().is_some() && app.cluster.placement(Instant::now() + PLACEMENT_TIME_MAX).await.is_ok() {
        warnings(app)
            .iter()
            .skip(configured.len())
            .for_each(|warning| tracing::warn!("{warning}"));
    }
}
