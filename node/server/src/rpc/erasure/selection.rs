//! Validates what an erasure selects, and whether its caller may.

use std::collections::BTreeSet;

use regex::Regex;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::owner::{is_end_user, person_of};
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::erasure::Target;
use waggle_domain::governance::erasure::literal::{Literal, composed, matches_any_form};
use waggle_domain::governance::erasure::record::Name;
use waggle_domain::governance::permissions::Right;
use waggle_domain::governance::repositories::{Repositories, personal_project};
use waggle_domain::query::erasure::search::Search;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::EraseRequest;
use waggle_proto::wire::erase_request::Selector as Requested;

use crate::call::{Call, ReadAccess};
use crate::engine::watches::Watch;
use crate::error::CallError;

const SELECTOR_BYTES_MAX: usize = 4_096;
/// A shorter literal is probably a mistake, and would select most of a tenant.
const TEXT_CHARS_MIN: usize = 4;

pub(crate) enum Selection {
    Names(BTreeSet<Name>),
    Pattern(Regex),
    Text(Literal),
}

impl Selection {
    pub(super) fn parse(call: &Call, request: &EraseRequest, list: &Repositories) -> Result<Self, CallError> {
        if (request.own || !request.project.is_empty()) && !matches!(request.selector, Some(Requested::SessionId(_))) {
            return Err(CallError::invalid("project", "applies only together with session_id"));
        }
        Ok(Self::Names(match request.selector.clone() {
            Some(Requested::MemoryId(id)) => [Name::Memory(
                id.parse()
                    .map_err(|_| CallError::invalid("memory_id", "is not a UUID"))?,
            )]
            .into(),
            Some(Requested::SessionId(id)) => {
                let (id, given) = (bounded("session_id", id)?, name_key(&request.project));
                let mut projects = list.names_of(&given);
                // It may be from before the repository was listed.
                let person = call
                    .rights
                    .viewer
                    .person
                    .as_ref()
                    .filter(|_| request.own && person_of(&given).is_none());
                projects.extend(
                    person
                        .filter(|_| !given.is_empty())
                        .map(|person| personal_project(person, &projects[0])),
                );
                let mut names = BTreeSet::new();
                for author in call.rights.viewer.authors.iter().chain([&call.principal]) {
                    names.extend(projects.iter().map(|key| Name::Session {
                        id: id.clone(),
                        project: (!key.is_empty()).then(|| key.clone()),
                        author: request.own.then(|| author.0.clone()),
                    }));
                }
                names
            }
            Some(Requested::Author(author)) => request
                .other_authors
                .iter()
                .cloned()
                .chain([bounded("author", author)?])
                .map(Name::Author)
                .collect(),
            Some(Requested::WholeProject(name)) => [Name::Project(name_key(&bounded("whole_project", name)?))].into(),
            other => return Self::of_text(other),
        }))
    }

    /// No error quotes a pattern or a text: it may be the secret.
    pub(crate) fn of_text(selector: Option<Requested>) -> Result<Self, CallError> {
        Ok(match selector {
            Some(Requested::Pattern(pattern)) => Self::Pattern(compile("pattern", &bounded("pattern", pattern)?)?),
            Some(Requested::Text(text)) => {
                let too_short =
                    || CallError::invalid("text", format!("must have at least {TEXT_CHARS_MIN} characters"));
                if text.trim().is_empty() {
                    return Err(too_short());
                }
                let literal = Literal::new(&bounded("text", text)?);
                Self::Text(
                    literal
                        .filter(|literal| literal.char_count() >= TEXT_CHARS_MIN)
                        .ok_or_else(too_short)?,
                )
            }
            _ => return Err(CallError::invalid("selector", "is missing")),
        })
    }

    fn name(&self) -> Option<&Name> {
        let Self::Names(names) = self else { return None };
        names.first()
    }

    /// The projects in which a session is sought. Empty for all.
    fn projects_of_session(&self) -> Vec<String> {
        let Self::Names(names) = self else { return Vec::new() };
        let project_of = |name: &Name| {
            if let Name::Session { project, .. } = name {
                project.clone()
            } else {
                None
            }
        };
        names.iter().filter_map(project_of).collect()
    }

    pub(super) fn memory(&self) -> Option<MemoryId> {
        let Name::Memory(id) = self.name()? else { return None };
        Some(*id)
    }

    pub(super) fn project(&self) -> Option<&str> {
        let Name::Project(key) = self.name()? else { return None };
        Some(key)
    }

    /// Whether a watch has erased words. `targets` are what one step removes.
    pub(super) fn takes_watch(&self, rows: TenantRows<'_>, watch: &Watch, targets: &[Target]) -> bool {
        let mut texts = watch
            .statements
            .iter()
            .map(|(_, text)| text.as_str())
            .chain([&*watch.quote]);
        let is_named = match self {
            Self::Text(literal) => texts.any(|text| literal.is_in(text)),
            Self::Pattern(regex) => texts.any(|text| matches_any_form(text, &|text| regex.is_match(text))),
            // Where the trash is off, no row tells any more whose words a watch has.
            Self::Names(names) => {
                let is_gone = rows.resolved(watch.item).is_none() && rows.trash_entry(watch.item).is_none();
                names.contains(&Name::Author(watch.author.0.clone())) || (is_gone && rows.removal(watch.item).is_some())
            }
        };
        is_named || watch.is_among(targets)
    }

    pub(crate) fn with_search<T>(&self, work: impl FnOnce(&Search<'_>) -> T) -> T {
        match self {
            Self::Names(names) => work(&Search::Names(names.clone())),
            Self::Pattern(regex) => work(&Search::Pattern(&|text| {
                matches_any_form(text, &|text| regex.is_match(text))
            })),
            Self::Text(literal) => work(&Search::Literal(literal)),
        }
    }
}

/// Returns the call that erases, which sees every row. People may erase their own words wherever they wrote them.
pub(super) async fn authorize(caller: &Call, selection: &Selection, request: &EraseRequest) -> Result<Call, CallError> {
    let call = caller.with_access(ReadAccess::WholeTenant);
    if let (true, Some(Name::Session { id, .. })) = (request.own, selection.name().cloned()) {
        let named = selection.projects_of_session();
        // Every erasure makes the nodes scrub their files, so a mistyped ID must not start one.
        let (author, missing) = (
            call.clone(),
            format!("you have no conversation {id:?}; erasing somebody else's takes an administrator"),
        );
        let is_theirs = call.read(move |_, rows| {
            let projects = if named.is_empty() {
                rows.project_keys("", usize::MAX)
            } else {
                named
            };
            Ok(is_held(&author, rows, &id)
                || projects
                    .iter()
                    .any(|key| !is_end_user(key) && may_have_written(&author, rows, key, &id)))
        });
        if request.cursor.is_empty() && !is_theirs.await? {
            return Err(CallError::rejected("not_found", missing));
        }
    } else if let Some(permissions) = &caller.rights.permissions
        && !selection
            .project()
            .is_some_and(|key| permissions.allows_project(Right::Write, key))
    {
        return Err(CallError::rejected(
            "authorization_failed",
            "this credential may erase only the end users to whose projects it may write",
        ));
    }
    Ok(call)
}

fn is_held(call: &Call, rows: TenantRows<'_>, session: &str) -> bool {
    let mut held = rows
        .approvals()
        .all
        .into_iter()
        .filter_map(|approval| rows.held(approval.id));
    held.any(|held| {
        call.is_own(&held.principal) && held.command.scope().is_some_and(|scope| scope.session_id == session)
    })
}

/// Turns that were removed earlier may still be in the trash or in backups.
fn may_have_written(call: &Call, rows: TenantRows<'_>, project: &str, session: &str) -> bool {
    rows.has_flag(RemovalFlag::TitleRemoved(project, session))
        || rows.session(project, session).is_some_and(|_| {
            let turns = rows.turns_of_session(project, session, usize::MAX);
            turns.is_empty()
                || turns
                    .iter()
                    .any(|(_, id)| rows.turn_row(*id).is_some_and(|turn| call.is_own(&turn.author)))
        })
}

fn bounded(field: &str, value: String) -> Result<String, CallError> {
    if value.trim().is_empty() || value.len() > SELECTOR_BYTES_MAX {
        let why = format!("must not be blank, and has at most {SELECTOR_BYTES_MAX} bytes");
        return Err(CallError::invalid(field, why));
    }
    Ok(value)
}

fn compile(field: &str, pattern: &str) -> Result<Regex, CallError> {
    let regex = Regex::new(&composed(pattern));
    // The earlier lines of a syntax error repeat the pattern.
    let regex = regex.map_err(|error| {
        let message = error.to_string();
        let cause = message.lines().last().unwrap_or_default().trim_start_matches("error: ");
        CallError::invalid(field, format!("is not a valid regular expression: {cause}"))
    })?;
    if regex.is_match("") {
        let why = "matches the empty string, so it would erase everything; use clear_all for that";
        return Err(CallError::invalid(field, why));
    }
    Ok(regex)
}
