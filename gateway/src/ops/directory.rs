//! Tells an agent which shared projects there are.

use waggle_domain::base::owner::{PERSONAL, person_of};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::members::Access;
use waggle_domain::governance::permissions::Right;

use super::prelude::*;

/// Of the list in the reply to a write.
const ADVICE_BYTES_MAX: usize = 1_200;
/// What an entry takes beside its name and its description.
const ENTRY_OVERHEAD_BYTES: usize = 16;

output! {
    pub(super) struct SharedProject {
        /// A name that ends in `*` stands for all that start so.
        name: String,
        /// What people call it since a rename. Both names work.
        shown_name?: String,
        description?: String,
    }
}

/// The first projects, as many as fit.
#[derive(Default)]
pub(super) struct Directory {
    pub(super) projects: Vec<SharedProject>,
    pub(super) omitted: u32,
    /// The node has not counted all that it left out.
    has_uncounted: bool,
}

impl Directory {
    /// Those that the caller may read. An end user learns of none.
    pub(super) async fn readable(cx: &Context<'_>, bytes_max: usize) -> Result<Self, Fault> {
        if cx.caller.identity.end_user.is_some() {
            return Ok(Self::default());
        }
        Self::fitting(cx, false, bytes_max).await
    }

    async fn fitting(cx: &Context<'_>, for_write: bool, mut room: usize) -> Result<Self, Fault> {
        let projects_max = u32::try_from(room / ENTRY_OVERHEAD_BYTES).ok();
        let found = fetch_as(
            cx,
            cx.caller,
            wire::ListScopesRequest {
                for_write,
                projects_max,
                ..Default::default()
            },
        )
        .await?;
        let sharing = cx
            .app
            .sharing
            .if_available(cx.app, &cx.caller.tenant)
            .await
            .unwrap_or_default();
        let mut directory = Self {
            projects: Vec::new(),
            omitted: found.omitted,
            has_uncounted: found.truncated,
        };
        for wire::ProjectInfo { name, description, .. } in found.projects {
            let shown_name = sharing.projects.shown_name(&name).unwrap_or_default().to_owned();
            match room.checked_sub(name.len() + shown_name.len() + description.len() + ENTRY_OVERHEAD_BYTES) {
                Some(left) => {
                    room = left;
                    directory.projects.push(SharedProject {
                        name,
                        shown_name,
                        description,
                    });
                }
                None => directory.omitted += 1,
            }
        }
        Ok(directory)
    }

    /// Anybody can name a project, so names and descriptions are quoted.
    fn to_text(&self) -> String {
        let mut parts = Vec::new();
        for SharedProject {
            name,
            shown_name,
            description,
        } in &self.projects
        {
            let name = if shown_name.is_empty() { name } else { shown_name };
            let mut part = serde_json::json!(name).to_string();
            if !description.is_empty() {
                part += &format!(" for {}", serde_json::json!(description));
            }
            parts.push(part);
        }
        if self.omitted > 0 {
            let start = if self.has_uncounted { "at least " } else { "" };
            parts.push(format!("{start}{} more", self.omitted));
        }
        parts.join("; ")
    }

    /// For a briefing as lines.
    pub(super) fn note(&self) -> Option<String> {
        let list = Some(self.to_text()).filter(|list| !list.is_empty())?;
        Some(format!("Projects: {list}"))
    }
}

pub(super) async fn fetch_as(
    cx: &Context<'_>,
    caller: &crate::auth::Caller,
    wanted: wire::ListScopesRequest,
) -> Result<wire::ListScopesReply, Fault> {
    let request = wire::ListScopesRequest {
        project_only: true,
        directory: true,
        ..wanted
    };
    let read = crate::route::Call::new(cx.call.request_id.clone(), 0, cx.call.deadline, false);
    cx.app.cluster.call(caller, &read, request).await
}

/// For a write that has become personal although its caller did not ask for that. It is stored, so a failure only shortens this.
pub(super) async fn advice(cx: &Context<'_>, asked: &str) -> Option<String> {
    let asked = name_key(asked);
    if asked == PERSONAL || person_of(&asked).is_some() || person_of(&cx.scope.project_key()).is_none() {
        return None;
    }
    if let Ok(sharing) = cx.app.sharing.of(cx.app, &cx.caller.tenant).await
        && sharing.access(&asked) == Access::ReadOnly
    {
        return Some("became_personal: everybody reads that project, but only its members write to it".to_owned());
    }
    let places = Directory::fitting(cx, true, ADVICE_BYTES_MAX)
        .await
        .unwrap_or_default()
        .to_text();
    let may_write_all = cx
        .caller
        .permissions
        .as_ref()
        .is_none_or(|rules| rules.allows_project(Right::Write, ""));
    let mut choices = Vec::from_iter(may_write_all.then(|| "the project .all for the whole team".to_owned()));
    choices.extend((!places.is_empty()).then(|| format!("one of: {places}")));
    let mut advice = "became_personal: it names no shared project".to_owned();
    if !choices.is_empty() {
        advice += ". If the user wants colleagues to find it, delete it and store it again with ";
        advice += &choices.join(", or with ");
    }
    Some(advice)
}
