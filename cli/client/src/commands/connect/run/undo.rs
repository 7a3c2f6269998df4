//! Undoing `connect`: saving the entry that it replaces, and removing or restoring the entry on `disconnect`.

use std::path::Path;

use super::Job;
use crate::commands::connect::report::Line;
use crate::connect::file::{self, FileError};
use crate::connect::plan::{self, Removal, State};
use crate::connect::previous::{self, Origin};
use crate::connect::target::Target;
use crate::failure;

impl Job<'_> {
    /// Saves the user's own entry if the change replaces one, and returns the warning to show.
    pub(super) fn keep_previous(
        &self,
        target: &Target,
        path: &Path,
        before: &str,
        after: &str,
    ) -> Result<Option<String>, FileError> {
        let origin = previous::origin(self.client, target, before);
        // An earlier `connect` either left a backup or created the file.
        let is_ours = origin == Origin::Generated
            && (!file::backups(path).is_empty() || previous::is_made_from(self.client, target, before, ""));
        if before == after || is_ours {
            return Ok(None);
        }
        // An edited version of our entry must not displace the original.
        if origin == Origin::Customized && file::previous_path(path).exists() {
            return Ok(Some("replaces the edited entry 'waggle'; the backup has it".to_owned()));
        }
        let replaces = origin != Origin::Absent;
        if !self.dry_run {
            file::set_previous(path, replaces.then_some(before))?;
        }
        Ok(replaces.then(|| "replaces the existing entry 'waggle'; `waggle disconnect` restores it".to_owned()))
    }

    pub(super) fn disconnect(&self, target: &Target) -> Line {
        let (path, text) = match self.read() {
            Ok(found) => found,
            Err(line) => return *line,
        };
        let Some(text) = text else {
            return Line::new(self.client, Some(path), State::Absent);
        };
        let backups: Vec<String> = file::backups(&path)
            .iter()
            .filter_map(|path| file::read(path).ok().flatten())
            .collect();
        let origin = |text: &str| previous::origin(self.client, target, text);
        let earlier = match file::read(&file::previous_path(&path)) {
            Ok(saved) => saved,
            Err(error) => return Line::failed(self.client, Some(path), error.to_string(), failure::GENERAL),
        };
        let removal = match (origin(&text), earlier) {
            (Origin::Foreign, _) => Ok(Removal::Text(text.clone())),
            (Origin::Absent, _) | (_, None) => plan::disconnect(self.client, target, &text, &backups),
            (_, Some(before)) => previous::restore(self.client, target, &text, &before).map(Removal::Text),
        };
        let after = match removal {
            Ok(Removal::Nothing) => return Line::new(self.client, Some(path), State::Absent),
            Ok(Removal::Text(after)) => Some(after),
            Ok(Removal::Delete) => None,
            Err(at) => return Line::malformed(self.client, path, at),
        };
        let mut line = self.save(path.clone(), Some(&text), after.as_deref(), false);
        if line.problem.is_none() && after.as_deref().is_some_and(|after| origin(after) != Origin::Absent) {
            let notice = if after.as_ref() == Some(&text) {
                "keeps the entry 'waggle', which `waggle connect` did not write"
            } else {
                "restores the entry 'waggle' that `waggle connect` replaced"
            };
            line.warnings.push(notice.to_owned());
        }
        // The key is gone, and with it the reason for a private file.
        if line.changed
            && let Err(error) = file::restore_mode(&path)
        {
            line.warnings.push(error.to_string());
        }
        line
    }
}
