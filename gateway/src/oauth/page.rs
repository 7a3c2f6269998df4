//! The pages of a sign-in. They run no script, and whatever a client or a provider wrote stays text.

use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use http::header::{CACHE_CONTROL, LOCATION, REFERRER_POLICY};
use url::Url;

use super::authorize::Pending;
use super::browser::{Occupant, Person};
use super::refusal::Refusal;
use crate::http::html::{escape, respond};

/// How the person will say who they are.
pub(super) enum Proof {
    Provider,
    /// With the name of the person whom the browser already stands for.
    Secret(Option<String>),
}

/// `title` is text, and `body` is HTML.
fn page(issuer: &str, status: StatusCode, title: &str, body: &str) -> Response {
    let [issuer, title] = [issuer, title].map(escape);
    respond(
        status,
        format!(
            r#"<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="referrer" content="same-origin">
<title>{title}</title>
<link rel="stylesheet" href="{issuer}/assets/page.css">
</head>
<body><main><h1>{title}</h1>
{body}
</main></body>
</html>
"#
        ),
    )
}

/// The status, and a paragraph that says what went wrong.
fn error(problem: Option<&str>) -> (StatusCode, String) {
    problem.map_or((StatusCode::OK, String::new()), |problem| {
        (
            StatusCode::BAD_REQUEST,
            format!(
                r#"<p class="error" role="alert">That did not work: {}.</p>"#,
                escape(problem.trim_end_matches(['.', ' ']))
            ),
        )
    })
}

/// 303, so that the browser does not post the form, with its key, to the client.
pub(super) fn redirect(url: &str) -> Response {
    (
        StatusCode::SEE_OTHER,
        [
            (LOCATION, url),
            (CACHE_CONTROL, "no-store"),
            (REFERRER_POLICY, "no-referrer"),
        ],
    )
        .into_response()
}

/// The part of an address that says who gets it.
fn recipient(uri: &str) -> String {
    match Url::parse(uri) {
        Ok(url) if url.scheme() == "https" => escape(url.host_str().unwrap_or_default()),
        _ => "a program on this computer".to_owned(),
    }
}

pub(super) fn refusal(issuer: &str, refusal: &Refusal) -> Response {
    let back = refusal.back.as_ref().map(|url| {
        format!(
            r#"<p><a href="{}" rel="noreferrer">Return to {}</a></p>"#,
            escape(url),
            recipient(url)
        )
    });
    let body = format!(
        "{}<p><code>{}</code></p>{}",
        error(Some(&refusal.description)).1,
        refusal.error,
        back.unwrap_or_else(|| format!(r#"<p><a href="{}/studio/">Open Studio</a></p>"#, escape(issuer)))
    );
    page(issuer, refusal.status, "You are not signed in", &body)
}

pub(super) fn done(issuer: &str, title: &str) -> Response {
    page(issuer, StatusCode::OK, title, "<p>You can close this page.</p>")
}

pub(super) fn switch(issuer: &str, sealed: &str, occupant: &Occupant, next: &Person) -> Response {
    let [earlier, next] = [&occupant.person.name, &next.name].map(|name| format!("<bdi>{}</bdi>", escape(name)));
    let mut warning = String::new();
    if occupant.is_only_browser {
        warning = format!(
            r#"<p class="warning">This is the only browser of {earlier}, who then needs an API key or a new invitation. To keep it, use a
private window.</p>"#
        );
    }
    let body = format!(
        r#"<p>This browser is signed in as <strong>{earlier}</strong>, and that key or invitation is for <strong>{next}</strong>. Going on
signs {earlier} out of this browser. Their connected apps keep working.</p>{warning}
<form method="post" action="consent">
<input type="hidden" name="request" value="{sealed}">
<button name="switch" value="true">Continue as {next}</button>
<button class="secondary" name="deny" value="true">Cancel</button>
</form>"#
    );
    page(issuer, StatusCode::OK, "Sign in as somebody else?", &body)
}

pub(super) fn activation(issuer: &str, problem: Option<&str>) -> Response {
    let (status, error) = error(problem);
    page(
        issuer,
        status,
        "Sign in a device",
        &format!(
            r#"{error}<form method="get" action="activate">
<label for="code">The code that your device shows</label>
<input id="code" name="user_code" required autofocus autocomplete="off">
<button>Continue</button>
</form>"#
        ),
    )
}

fn pairing(ticket: &super::device::Ticket) -> String {
    match &ticket.approver {
        Some(name) => format!(
            "<p>The code was approved by <strong><bdi>{}</bdi></strong>. If that is you, choose Allow once more.</p>",
            escape(name)
        ),
        None => format!(
            "<p>Your code is <code id=\"code\">{}</code>. On the device where you are signed in, open Studio, choose \
             <strong>Sign-ins</strong> and <strong>Add a device</strong>, and enter it. Then choose Allow here.</p>",
            escape(&ticket.code)
        ),
    }
}

pub(super) fn consent(
    pending: &Pending,
    provenance: &str,
    sealed: &str,
    proof: &Proof,
    problem: Option<&str>,
) -> Response {
    let (terms, (status, error)) = (&pending.terms, error(problem));
    let right = |scope| match scope {
        "graph:read" => "<li>Read the memories and conversations that you can read, including your personal ones</li>",
        "graph:write" => "<li>Store, change and delete memories in your name</li>",
        "admin:read" => "<li>See people, keys and the audit log, if you are an administrator</li>",
        _ => "<li>Create keys, remove people and erase data, if you are an administrator</li>",
    };
    let mut rights: String = terms.scope.split(' ').map(right).collect();
    if terms.is_browser() {
        "<li>Do all that you can do, and allow further applications and devices in your name</li>"
            .clone_into(&mut rights);
    }
    let destination = match &pending.user_code {
        Some(code) => format!(
            "the device that shows <code>{}</code>. Never use a code that somebody sent you.",
            escape(code)
        ),
        None => format!(
            "<strong>{}</strong>, at <code>{}</code>",
            recipient(&terms.redirect_uri),
            escape(&terms.redirect_uri)
        ),
    };
    let field = |label: &str, more| {
        format!(
            r#"<label for="secret">{label}</label><input id="secret" type="password" name="secret" autocomplete="off"{more}>"#
        )
    };
    let mut other_way = "";
    // It goes first, because a phone shows only the start of the page.
    let mut code = String::new();
    let proof = match proof {
        Proof::Provider => "<p>You will sign in with your work account next.</p>".to_owned(),
        Proof::Secret(_) if let Some(ticket) = &pending.pairing => {
            code = pairing(ticket);
            String::new()
        }
        Proof::Secret(None) => {
            if pending.user_code.is_none() {
                other_way = r#"<p>Are you signed in on another device? Then you can approve this one there.</p>
<button class="secondary" name="pair" value="true" formnovalidate>Get a code</button>"#;
            }
            field("Your invitation or API key", " required autofocus")
        }
        Proof::Secret(Some(name)) => field(
            &format!(
                "You are <bdi>{}</bdi>. To be somebody else, enter an invitation or API key",
                escape(name)
            ),
            "",
        ),
    };
    let [name, provenance] = [&terms.client_name, provenance].map(escape);
    page(
        &terms.issuer,
        status,
        "Allow access to Waggle?",
        &format!(
            r#"{error}{code}<dl>
<dt>Application</dt><dd><strong><bdi>{name}</bdi></strong><br>{provenance}</dd>
<dt>Access goes to</dt><dd>{destination}</dd>
<dt>It may</dt><dd><ul>{rights}</ul></dd>
</dl>
<p class="warning">Allow this only if you have just started the sign-in yourself. You can end the access in Studio.</p>
<form method="post" action="consent">
<input type="hidden" name="request" value="{sealed}">
{proof}
<button>Allow</button>
<button class="secondary" name="deny" value="true" formnovalidate>Deny</button>
{other_way}
</form>"#
        ),
    )
}
