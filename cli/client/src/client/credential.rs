//! What a request is authorized with: an API key, or the tokens that `waggle login` saved. Either can be given as a key file.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use reqwest::{RequestBuilder, Response, StatusCode};
use waggle_config::identity;

use super::sign_in::{NOT_RENEWED, SignIn, now};
use crate::failure::{self, Failure};

/// How long a request waits for a renewal while its token is still valid.
const EARLY_WAIT_MAX: Duration = Duration::from_secs(1);
/// After an early renewal has failed, the next is tried this much later.
const EARLY_PAUSE_SECONDS: i64 = 10;
const POLL: Duration = Duration::from_millis(20);

static EARLY_RENEWAL_AT: AtomicI64 = AtomicI64::new(0);
static IS_HOOK: AtomicBool = AtomicBool::new(false);

/// A hook ends at its timeout. A provider may already have replaced the refresh token by then, so the hook leaves that request to
/// a copy of itself with the flag `--renew`. A renewal that can be repeated needs none.
pub(crate) fn renew_in_background() {
    IS_HOOK.store(true, Ordering::Relaxed);
}

#[derive(Clone)]
pub(crate) enum Credential {
    Key(String),
    /// The file of a [`SignIn`]. It is read for each request, because other processes renew it too.
    SignIn(PathBuf),
}

impl std::fmt::Debug for Credential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credential")
    }
}

impl Credential {
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let text = read_saved(path)?;
        Ok(if text.starts_with('{') {
            Self::SignIn(path.to_owned())
        } else {
            Self::Key(text)
        })
    }

    /// Sends a request with the credential. After a 401, a sign-in is renewed, and the request is sent once more unless it streams.
    pub(crate) async fn send(&self, request: RequestBuilder) -> Result<reqwest::Result<Response>> {
        let path = match self {
            Self::Key(key) => return Ok(request.bearer_auth(key).send().await),
            Self::SignIn(path) => path,
        };
        let (token, copy) = (access_token(path).await?, request.try_clone());
        let response = request.bearer_auth(&token).send().await;
        if !response
            .as_ref()
            .is_ok_and(|response| response.status() == StatusCode::UNAUTHORIZED)
        {
            return Ok(response);
        }
        expire(path, &token).await?;
        match (access_token(path).await, copy) {
            (Ok(token), Some(copy)) => Ok(copy.bearer_auth(token).send().await),
            (Err(error), _) if Failure::from_error(&error).exit != failure::PERMISSION => Err(error),
            // The gateway's refusal names the cause.
            _ => Ok(response),
        }
    }

    /// Renews a sign-in if that is due.
    pub(crate) async fn renew(&self) -> Result<()> {
        match self {
            Self::Key(_) => Ok(()),
            Self::SignIn(path) => renew(path).await,
        }
    }
}

async fn access_token(path: &Path) -> Result<String> {
    let saved = SignIn::load(path)?;
    if !saved.is_due() || (saved.is_valid() && now() < EARLY_RENEWAL_AT.load(Ordering::Relaxed)) {
        return Ok(saved.access_token);
    }
    let is_elsewhere = IS_HOOK.load(Ordering::Relaxed) && !saved.is_repeatable;
    let renewal = async {
        if is_elsewhere {
            renew_elsewhere(&saved).await
        } else {
            renew(path).await
        }
    };
    let outcome = if saved.is_valid() && (is_elsewhere || saved.is_repeatable) {
        tokio::time::timeout(EARLY_WAIT_MAX, renewal).await.ok()
    } else {
        Some(renewal.await)
    };
    match outcome {
        Some(Ok(())) => {}
        Some(Err(error)) if !saved.is_valid() => return Err(error),
        Some(Err(_)) | None => EARLY_RENEWAL_AT.store(now() + EARLY_PAUSE_SECONDS, Ordering::Relaxed),
    }
    Ok(SignIn::load(path)?.access_token)
}

/// A provider that rotates refresh tokens ends the sign-in when one is used twice.
async fn lock(path: &Path) -> Result<File> {
    let file = File::create(path.with_extension("lock")).context("lock the sign-in")?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) => tokio::time::sleep(POLL).await,
            Err(TryLockError::Error(error)) => return Err(error).context("lock the sign-in"),
        }
    }
}

async fn renew(path: &Path) -> Result<()> {
    let _lock = lock(path).await?;
    let mut saved = SignIn::load(path)?;
    if saved.is_due() {
        saved.refresh().await?;
        saved.save(path)?;
    }
    Ok(())
}

async fn renew_elsewhere(saved: &SignIn) -> Result<()> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(std::env::args_os().skip(1)).arg("--renew");
    let mut child = crate::platform::detach(&mut command).context("start the renewal")?;
    loop {
        match child.try_wait()?.map(|status| status.code()) {
            None => tokio::time::sleep(POLL).await,
            Some(Some(0)) => return Ok(()),
            Some(code) if code == Some(failure::PERMISSION.into()) => {
                return Err(saved.ended(Failure::new(failure::PERMISSION, "the sign-in has ended")));
            }
            Some(_) => {
                let what = "the sign-in could not be renewed";
                return Err(Failure::new(failure::UNAVAILABLE, what).code(NOT_RENEWED).into());
            }
        }
    }
}

/// Makes a renewal due, unless another process has replaced the refused token.
async fn expire(path: &Path, refused: &str) -> Result<()> {
    let _lock = lock(path).await?;
    let mut saved = SignIn::load(path)?;
    if saved.access_token == refused && saved.refresh_token.is_some() {
        (saved.renew_at, saved.expires_at) = (0, 0);
        saved.save(path)?;
    }
    Ok(())
}

pub(super) fn read_saved(path: &Path) -> Result<String> {
    identity::read_key(path).map_err(|error| {
        let error = anyhow::Error::from(error);
        if !crate::context::is_signed_out(path) {
            return error;
        }
        // A hook shows only the message, so the advice is part of it.
        let what = "you are signed out; run `waggle connect URL` or `waggle login`";
        Failure::new(Failure::from_error(&error).exit, what).into()
    })
}
