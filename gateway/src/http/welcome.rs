//! The root page, and what it hands out: installers, client archives and a Claude Code plugin. None of it needs a credential.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use http::header::{CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE};
use http::request::Parts;
use waggle_config::checked::access::is_secure_url;
use waggle_formats::vault::{ArchiveError, Packer};

use crate::fault::Fault;
use crate::state::App;

const TEXT: &str = "text/plain; charset=utf-8";
const CHECKSUMS: &str = "SHA256SUMS";
const PLUGIN_PATH: &str = "/plugin/waggle.zip";
const PAGE: &str = include_str!("../../assets/index.html");
const FILES: [(&str, &str, &str); 4] = [
    (
        "/assets/page.css",
        "text/css; charset=utf-8",
        include_str!("../../assets/page.css"),
    ),
    ("/install.sh", TEXT, include_str!("../../assets/install.sh")),
    ("/install.ps1", TEXT, include_str!("../../assets/install.ps1")),
    (
        "/plugin/marketplace.json",
        "application/json",
        include_str!("../../assets/plugin/marketplace.json"),
    ),
];
const PLUGIN: [(&str, &str); 3] = [
    (
        ".claude-plugin/plugin.json",
        include_str!("../../assets/plugin/.claude-plugin/plugin.json"),
    ),
    (".mcp.json", include_str!("../../assets/plugin/.mcp.json")),
    (
        "skills/memory/SKILL.md",
        include_str!("../../assets/plugin/skills/memory/SKILL.md"),
    ),
];

pub(crate) fn routes() -> Router<Arc<App>> {
    let handler = |State(app): State<Arc<App>>, request: Request| async move {
        serve(&app, request.into_parts().0)
            .await
            .unwrap_or_else(|fault| super::answer::rest_fault(&fault, ""))
    };
    let paths = FILES
        .iter()
        .map(|file| file.0)
        .chain(["/", PLUGIN_PATH, "/downloads/{name}"]);
    paths.fold(Router::new(), |router, path| {
        router.route(path, axum::routing::get(handler))
    })
}

async fn serve(app: &App, parts: Parts) -> Result<Response, Fault> {
    app.public_guard.check(&parts.uri, &parts.headers)?;
    let (url, path) = (super::request::base_url(app, &parts), parts.uri.path());
    // It goes unescaped into HTML, JSON and two shells.
    if !url
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b":/.-_[]".contains(&byte))
    {
        return Err(Fault::new(
            "host_not_allowed",
            "the gateway's URL may have only letters, digits and :/.-_[]",
        ));
    }
    let fill = |template: &str| {
        template
            .replace("{{url}}", &url)
            .replace("{{version}}", env!("CARGO_PKG_VERSION"))
    };
    let headers = |kind| [(CONTENT_TYPE, kind), (CACHE_CONTROL, "no-store")];
    if let Some((_, kind, template)) = FILES.iter().find(|file| file.0 == path) {
        return Ok((headers(*kind), fill(template)).into_response());
    }
    if let Some(name) = path.strip_prefix("/downloads/") {
        let (file, size) = open(app, name)
            .await
            .ok_or_else(|| Fault::new("not_found", "gateway.downloads has no such client archive"))?;
        let kind = if name == CHECKSUMS {
            TEXT
        } else {
            "application/octet-stream"
        };
        return Ok((
            headers(kind),
            [(CONTENT_LENGTH, size)],
            Body::from_stream(tokio_util::io::ReaderStream::new(file)),
        )
            .into_response());
    }
    if path == PLUGIN_PATH {
        return Ok((
            headers("application/zip"),
            plugin(&fill).map_err(|_| Fault::internal())?,
        )
            .into_response());
    }
    // A script that came over plain HTTP cannot vouch for anything.
    let hidden = if is_secure_url(&url) && open(app, CHECKSUMS).await.is_some() {
        "no-downloads"
    } else {
        "downloads"
    };
    let (before, rest) = PAGE
        .split_once(&format!("<!--{hidden}-->"))
        .ok_or_else(Fault::internal)?;
    let (_, after) = rest
        .split_once(&format!("<!--/{hidden}-->"))
        .ok_or_else(Fault::internal)?;
    Ok(super::html::respond(StatusCode::OK, fill(&[before, after].concat())))
}

/// Only what `make dist-client` writes, whatever else the folder holds.
async fn open(app: &App, name: &str) -> Option<(tokio::fs::File, u64)> {
    let target = name
        .strip_prefix("waggle-client-")
        .and_then(|rest| rest.strip_suffix(".tar.gz").or_else(|| rest.strip_suffix(".zip")));
    let is_archive = target.is_some_and(|target| {
        target
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    });
    let file = tokio::fs::File::open(
        app.downloads
            .get()
            .filter(|_| is_archive || name == CHECKSUMS)?
            .join(name),
    )
    .await
    .ok()?;
    let size = file.metadata().await.ok().filter(std::fs::Metadata::is_file)?.len();
    Some((file, size))
}

fn plugin(fill: &impl Fn(&str) -> String) -> Result<Vec<u8>, ArchiveError> {
    let mut packer = Packer::new(std::io::Cursor::new(Vec::new()));
    PLUGIN
        .iter()
        .try_for_each(|(path, template)| packer.put(path, &fill(template)))?;
    Ok(packer.finish()?.into_inner())
}
