//! The part of the Google Drive API v3 that moves one file: resumable upload, search, download and sharing.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use reqwest::header::{CONTENT_LENGTH, CONTENT_RANGE, HeaderName, LOCATION, RANGE, RETRY_AFTER};
use reqwest::{RequestBuilder, Response, StatusCode, Url};
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;

use super::FILE_BYTES_MAX;
use super::oauth::{self, Session, SignIn};

/// Drive wants a multiple of 256 KiB.
const CHUNK_BYTES: u64 = 8 << 20;
/// Consecutive retries without progress.
const RETRIES_MAX: u32 = 6;
const PAUSE_MAX: Duration = Duration::from_secs(60);
const PAGES_MAX: usize = 100;
/// Shorter texts are taken as names.
const ID_BYTES_MIN: usize = 20;

#[derive(clap::Args)]
pub(super) struct DriveArgs {
    /// The Drive folder to upload to, or to search for a name.
    #[arg(long, value_name = "ID")]
    folder_id: Option<String>,
    #[command(flatten)]
    sign_in: SignIn,
    /// The address of the Drive API.
    #[arg(long, value_name = "URL", default_value = "https://www.googleapis.com")]
    drive_url: String,
}

pub(super) struct Drive {
    http: reqwest::Client,
    base: Url,
    folder: Option<String>,
    session: Session,
}

/// The failures since the last progress.
#[derive(Default)]
struct Retries {
    count: u32,
    has_refreshed: bool,
}

impl Retries {
    /// Waits as long as the server asked, or else twice as long as the last time.
    async fn pause(&mut self, why: &str, asked: Option<Duration>) -> Result<()> {
        if self.count == RETRIES_MAX {
            let what = format!("Google Drive: {why}; gave up after {RETRIES_MAX} retries");
            return Err(Failure::new(failure::UNAVAILABLE, what).into());
        }
        let pause = asked.unwrap_or(Duration::from_secs(1 << self.count)).min(PAUSE_MAX);
        self.count += 1;
        print_error(&format!("Google Drive: {why}; retrying in {} s", pause.as_secs()));
        tokio::time::sleep(pause).await;
        Ok(())
    }
}

impl Drive {
    pub(super) async fn open(args: &DriveArgs) -> Result<Self> {
        let base = oauth::endpoint(&args.drive_url)?;
        Ok(Self {
            http: oauth::http(&base)?,
            base,
            folder: args.folder_id.clone().filter(|id| !id.is_empty()),
            session: Box::pin(Session::open(&args.sign_in)).await?,
        })
    }

    /// Uploads a file that is not empty. After a failure it asks how much arrived, and continues from there.
    pub(super) async fn upload(&mut self, name: &str, mut file: &File) -> Result<Value> {
        let size = file.metadata()?.len();
        let mut metadata = json!({"name": name, "mimeType": "application/octet-stream"});
        if let Some(folder) = &self.folder {
            metadata["parents"] = json!([folder]);
        }
        let query = [("uploadType", "resumable"), ("fields", "id,webViewLink")];
        let start = self.http.post(self.url("/upload/drive/v3/files", &query));
        let start = start.header("x-upload-content-length", size).json(&metadata);
        let started = self.send(start).await?;
        let session = header(&started, LOCATION).and_then(|url| Url::parse(url).ok());
        let session = session.filter(|url| url.origin() == self.base.origin());
        let session = session.context("Google Drive returned no upload address on its own host")?;

        let (mut retries, mut confirmed, mut next) = (Retries::default(), 0, Some(0));
        loop {
            let put = self.http.put(session.clone());
            let request = match next {
                Some(at) if at < size => {
                    let mut chunk = Vec::new();
                    file.seek(SeekFrom::Start(at))?;
                    file.take(CHUNK_BYTES).read_to_end(&mut chunk)?;
                    let last = at + chunk.len() as u64 - 1;
                    put.header(CONTENT_RANGE, format!("bytes {at}-{last}/{size}"))
                        .body(chunk)
                }
                _ => put
                    .header(CONTENT_RANGE, format!("bytes */{size}"))
                    .header(CONTENT_LENGTH, "0"),
            };
            let Some(response) = self.attempt(request, &mut retries).await? else {
                next = None;
                continue;
            };
            if response.status().is_success() {
                let created = body(response).await?;
                ensure!(created["id"].is_string(), "Google Drive returned no file ID");
                return Ok(json!({
                    "remote_file_id": created["id"],
                    "folder_id": self.folder,
                    "web_view_link": created["webViewLink"],
                }));
            }
            let last = header(&response, RANGE).and_then(|range| range.strip_prefix("bytes=0-")?.parse::<u64>().ok());
            let received = last.map_or(0, |last| last.saturating_add(1)).min(size);
            if received > confirmed {
                (confirmed, retries) = (received, Retries::default());
            } else if next.is_some() {
                retries.pause("the upload made no progress", None).await?;
            }
            next = Some(received);
        }
    }

    /// The ID of the file with this link, or of the newest one with this name. A name that no file has may be an ID.
    pub(super) async fn find(&mut self, reference: &str) -> Result<String> {
        let id = id_in(reference);
        if let Some(id) = id.clone().filter(|id| id != reference) {
            return Ok(id);
        }
        let mut search = format!("name = {} and trashed = false", quoted(reference));
        if let Some(folder) = &self.folder {
            search = format!("{search} and {} in parents", quoted(folder));
        }
        let mut token = String::new();
        // A page may be empty although more follow.
        for _ in 0..PAGES_MAX {
            let mut query = vec![
                ("q", search.as_str()),
                ("orderBy", "modifiedTime desc"),
                ("includeItemsFromAllDrives", "true"),
                ("fields", "nextPageToken,files(id)"),
            ];
            if !token.is_empty() {
                query.push(("pageToken", token.as_str()));
            }
            let request = self.http.get(self.url("/drive/v3/files", &query));
            let page = body(self.send(request).await?).await?;
            if let Some(id) = page["files"][0]["id"].as_str() {
                return Ok(id.to_owned());
            }
            let Some(next) = page["nextPageToken"].as_str() else {
                let what = format!("Google Drive has no file '{reference}'");
                let missing = Failure::new(failure::NOT_FOUND, what)
                    .next("only files that were pushed with the same OAuth client are visible");
                return Ok(id.ok_or(missing)?);
            };
            next.clone_into(&mut token);
        }
        bail!("Google Drive returned {PAGES_MAX} empty pages; name the file by its ID")
    }

    pub(super) async fn download(&mut self, id: &str, out: &mut File) -> Result<()> {
        let url = self.url(&format!("/drive/v3/files/{id}"), &[("alt", "media")]);
        let request = self.http.get(url);
        let (mut response, mut size) = (self.send(request).await?, 0);
        while let Some(chunk) = response.chunk().await.context("download from Google Drive")? {
            size += chunk.len() as u64;
            ensure!(size <= FILE_BYTES_MAX, "the file has more than {FILE_BYTES_MAX} bytes");
            out.write_all(&chunk).context("write a temporary file")?;
        }
        Ok(())
    }

    /// Lets anyone with the link read a file.
    pub(super) async fn share(&mut self, id: &str) -> Result<Value> {
        // First, so that a failure cannot leave a file shared unnoticed.
        let url = self.url(&format!("/drive/v3/files/{id}"), &[("fields", "webViewLink")]);
        let request = self.http.get(url);
        let file = body(self.send(request).await?).await?;
        let url = self.url(&format!("/drive/v3/files/{id}/permissions"), &[("fields", "id")]);
        let request = self.http.post(url).json(&json!({"type": "anyone", "role": "reader"}));
        let permission = body(self.send(request).await?).await?;
        Ok(json!({"remote_file_id": id, "permission_id": permission["id"], "web_view_link": file["webViewLink"]}))
    }

    fn url(&self, path: &str, query: &[(&str, &str)]) -> Url {
        let mut url = self.base.clone();
        url.set_path(path);
        url.query_pairs_mut()
            .extend_pairs(query)
            .append_pair("supportsAllDrives", "true");
        url
    }

    /// Sends a request that can be repeated as it is.
    async fn send(&mut self, request: RequestBuilder) -> Result<Response> {
        let mut retries = Retries::default();
        loop {
            let copy = request.try_clone().context("build a request to Google Drive")?;
            if let Some(response) = Box::pin(self.attempt(copy, &mut retries)).await? {
                return Ok(response);
            }
        }
    }

    /// Sends a request once. `None` means that it failed and that the time to try again has come.
    async fn attempt(&mut self, request: RequestBuilder, retries: &mut Retries) -> Result<Option<Response>> {
        let response = match request.bearer_auth(&self.session.access_token).send().await {
            Ok(response) => response,
            Err(error) => {
                let why = format!("{:#}", anyhow::Error::from(error.without_url()));
                retries.pause(&why, None).await?;
                return Ok(None);
            }
        };
        let status = response.status();
        // An upload answers 308 until it is complete.
        if status.is_success() || status == StatusCode::PERMANENT_REDIRECT {
            return Ok(Some(response));
        }
        let asked = header(&response, RETRY_AFTER).and_then(|seconds| seconds.parse::<u64>().ok());
        let problem: Value = response.json().await.unwrap_or_default();
        let message = problem["error"]["message"].as_str().unwrap_or("no reason given");
        let why = format!("{message} ({status})");
        if status == StatusCode::UNAUTHORIZED && !retries.has_refreshed && self.session.refresh().await? {
            retries.has_refreshed = true;
            return Ok(None);
        }
        let reason = problem["error"]["errors"][0]["reason"].as_str();
        let is_limited = matches!(reason, Some("rateLimitExceeded" | "userRateLimitExceeded"));
        if is_limited || status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error() {
            retries.pause(&why, asked.map(Duration::from_secs)).await?;
            return Ok(None);
        }
        let exit = failure::exit_of_status(status.as_u16());
        Err(Failure::new(exit, format!("Google Drive: {why}")).into())
    }
}

fn header(response: &Response, name: HeaderName) -> Option<&str> {
    response.headers().get(name)?.to_str().ok()
}

async fn body(response: Response) -> Result<Value> {
    response.json().await.context("read the response of Google Drive")
}

/// A string in Drive's query language.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}

fn id_in(reference: &str) -> Option<String> {
    let is_id = |part: &&str| {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        part.len() >= ID_BYTES_MIN && part.bytes().all(is_plain)
    };
    let id = match reference.strip_prefix("https://drive.google.com/") {
        Some(link) => link.split(['/', '?', '&', '=']).find(is_id),
        None => Some(reference).filter(is_id),
    };
    id.map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_told_from_names_and_found_in_links() {
        let id = "1a2B3c4D5e6F7g8H9i0J-k_L";
        for reference in [
            id.to_owned(),
            format!("https://drive.google.com/file/d/{id}/view?usp=sharing"),
            format!("https://drive.google.com/open?id={id}"),
        ] {
            assert_eq!(id_in(&reference).as_deref(), Some(id), "{reference}");
        }
        for name in ["team", "waggle-20260101T000000.000Z.abhi"] {
            assert_eq!(id_in(name), None, "{name}");
        }
    }

    #[test]
    fn a_name_cannot_end_its_quotes() {
        assert_eq!(quoted(r"a\' or 'b"), r"'a\\\' or \'b'");
    }
}
