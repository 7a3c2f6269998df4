//! Whose credential a client has.

use anyhow::{Result, ensure};

use super::Client;
use crate::failure::{self, Failure};
use crate::output::decode;
use crate::responses::Me;

impl Client {
    /// Empty from a gateway of release 0.1.
    pub(crate) fn me(&self) -> Result<Me> {
        let me: Me = match self.get("/api/me") {
            Err(error) if Failure::from_error(&error).code.as_deref() == Some("not_found") => return Ok(Me::default()),
            response => decode(&response?)?,
        };
        // A proxy's page must not pass for "no personal memory", or private words would go to a shared project.
        ensure!(
            !me.author.is_empty(),
            Failure::new(failure::GENERAL, "/api/me did not respond as a gateway does")
        );
        Ok(me)
    }

    /// Where a conversation outside a repository belongs. Without personal memory that is still the folder's name.
    pub(crate) fn personal_project_or(&self, folder: &str) -> Result<String> {
        Ok(self.me()?.personal_project.unwrap_or_else(|| folder.to_owned()))
    }
}
