//! Asks `Permissions::decide` whether a caller may write to a project, and words its refusal.

use std::time::Duration;

use waggle_domain::base::owner::{PERSONAL, is_end_user, person_of};
use waggle_domain::base::scope::{name_key, namespace_of};
use waggle_domain::governance::members::{Access, Member};
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::governance::projects::{Denial, Standings};
use waggle_domain::governance::repositories::{ALL, THIS_SITE};

use crate::call::Call;
use crate::error::CallError;

/// Its status is 422. After a 403, released hooks try another project, which may be open.
const NOT_A_MEMBER: &str = "not_a_member";
/// Long enough that a gateway answers at once, and does not retry until its deadline.
const UNKNOWN_RETRY_AFTER: Duration = Duration::from_secs(10);
/// Members that a refusal names.
const NAMED_MAX: usize = 5;

/// What a caller's writes are checked against.
pub(crate) struct WriteAccess(Option<Permissions>);

impl WriteAccess {
    pub(crate) async fn of(call: &Call) -> Result<Self, CallError> {
        let view = call.current_view().await?;
        // A call is only spared the words of end users. It may change a memory of theirs whose ID it has.
        Ok(Self(view.map(|view| view.hiding_end_users(false))))
    }

    fn standings(&self) -> Option<&Standings> {
        Some(self.0.as_ref()?.standings()?)
    }

    pub(crate) fn has_members(&self) -> bool {
        self.standings().is_some_and(|all| !all.projects().entries().is_empty())
    }

    /// Refuses new text in a finished project. Earlier gateways turn a code that they do not know into status 500.
    pub(crate) fn require_unfinished(&self, project: &str) -> Result<(), CallError> {
        let Some(projects) = self
            .standings()
            .map(Standings::projects)
            .filter(|all| all.is_finished(project))
        else {
            return Ok(());
        };
        let name = projects.shown(project);
        let what = match projects.finished_by(project) {
            Some(site) => format!(
                "{site} has finished or restricted the project {name:?}, so nothing was stored; ask an administrator there"
            ),
            None => format!("the project {name:?} is finished, so nothing was stored; an administrator can resume it"),
        };
        Err(CallError::rejected(
            NOT_A_MEMBER,
            what + ". Store this in another project only if the user names one",
        ))
    }

    /// Whether the caller must not learn that an item of this project exists. One who may be a member is told to retry instead.
    pub(crate) fn is_secret(&self, project: &str) -> bool {
        let denial = self.0.as_ref().and_then(|view| view.decide(Right::Read, project).err());
        denial.is_some_and(|denial| !denial.is_temporary())
    }

    pub(crate) fn require(&self, project: &str) -> Result<(), CallError> {
        let Some(view) = &self.0 else { return Ok(()) };
        view.decide(Right::Write, project)
            .map_err(|denial| refusal(view, project, denial))?;
        if name_key(project) == PERSONAL {
            let why = "only the argument `project` can name the personal project by this alias";
            return Err(CallError::rejected("authorization_failed", why));
        }
        Ok(())
    }

    /// The part of [`Self::require`] that depends on members. A write checks it before it reads what it would change.
    pub(crate) fn require_membership(&self, project: &str) -> Result<(), CallError> {
        let Some(view) = &self.0 else { return Ok(()) };
        view.as_member(Right::Write, &name_key(project))
            .map_err(|denial| refusal(view, project, denial))
    }

    /// Refuses new text for a finished project, or that would reach more readers than its writer can have meant.
    pub(crate) async fn require_intended(&self, call: &Call, project: &str) -> Result<(), CallError> {
        let Some(view) = &self.0 else { return Ok(()) };
        self.require_unfinished(project)?;
        let key = name_key(project);
        if key == ALL || (key.is_empty() && call.is_for_team) {
            return Ok(());
        }
        // A rule for `.all` is for the team's lines, and a write without a project needs one for `default`.
        if key.is_empty() && !view.allows(Right::Write, &namespace_of("")) {
            return Err(refusal(view, project, Denial::Rules));
        }
        let has_own_readers = is_end_user(&key) || person_of(&key).is_some();
        let is_service = call.rights.viewer.person.is_none();
        let Some(standings) = self.standings().filter(|_| is_service && !has_own_readers) else {
            return Ok(());
        };
        let is_insider = standings.is_insider();
        if is_insider == Ok(false) || is_known(call, standings, key).await? {
            return Ok(());
        }
        is_insider.map_err(|doubt| refusal(view, project, doubt))?;
        let why = "this service is a member of a restricted project, so it must name a listed project, an end user or .all; \
                   nothing was stored";
        Err(CallError::rejected("repository_not_listed", why))
    }

    /// Refuses a link between projects that different people read.
    pub(crate) fn require_same_readers(&self, one: &str, other: &str) -> Result<(), CallError> {
        match self.standings() {
            Some(all) if !all.projects().have_same_readers(one, other) => Err(CallError::invalid(
                "project",
                "memories of projects with different members cannot be linked; move one of them first",
            )),
            _ => Ok(()),
        }
    }

    /// Whether text that goes from a personal or restricted project to another would get new readers.
    pub(crate) fn would_expose(&self, from: &str, to: &str) -> bool {
        if person_of(&name_key(to)).is_some() {
            return false;
        }
        let is_narrower = |all: &Standings| all.is_restricted(from) && !all.projects().have_same_readers(from, to);
        person_of(&name_key(from)).is_some() || self.standings().is_some_and(is_narrower)
    }
}

/// Whether a name is no slip: it is listed or has members, or where every name counts as listed, it is in use.
async fn is_known(call: &Call, standings: &Standings, key: String) -> Result<bool, CallError> {
    let list = standings.projects().list();
    if key.is_empty() || key == THIS_SITE {
        return Ok(false);
    }
    if standings.projects().narrowest(&key).is_some() || list.has_entry(&key) {
        return Ok(true);
    }
    if !list.has_entry("*") {
        return Ok(list.admits(&key));
    }
    call.read_few(move |_, rows| Ok(rows.project(&key).is_some())).await
}

fn refusal(view: &Permissions, project: &str, denial: Denial) -> CallError {
    let standings = view.standings();
    let name = standings.map_or(project, |all| all.projects().shown(project));
    let unknown = |why: &str| {
        let what = format!("a write to {name:?} depends on membership, which cannot be checked now: {why}");
        CallError::unavailable(what, UNKNOWN_RETRY_AFTER)
    };
    match denial {
        Denial::Rules => {
            let what = format!(
                "this credential may not write to the namespace '{}'; it has {}",
                namespace_of(project),
                view.given_words().join(", ")
            );
            let is_restricted = standings.is_some_and(|all| all.is_restricted(project));
            CallError::rejected(
                if is_restricted {
                    NOT_A_MEMBER
                } else {
                    "authorization_failed"
                },
                what,
            )
        }
        Denial::Owner if view.end_user().is_some() => CallError::rejected(
            "authorization_failed",
            "a call for an end user can change only that user's memory",
        ),
        Denial::Owner => CallError::rejected("authorization_failed", "only its owner can write to a personal project"),
        Denial::NotAMember => match standings.and_then(|all| all.projects().narrowest(project)) {
            Some(entry) if entry.access == Access::ReadOnly => {
                let mut what = format!("everybody reads the project {name:?}, but only its members change it");
                if let Some(site) = standings.and_then(|all| all.projects().read_only_by(project)) {
                    what += &format!(", as {site} has decided");
                }
                if entry.members.is_empty() {
                    what += "; it has none at this site, so ask an administrator";
                }
                let named = entry.members.iter().take(NAMED_MAX).map(Member::to_string);
                CallError::rejected(NOT_A_MEMBER, what).naming(named.collect())
            }
            _ => CallError::rejected(
                NOT_A_MEMBER,
                format!(
                    "you are no member of the project {name:?}, so nothing was changed; an administrator can add you. Do \
                     not store this in another shared project instead"
                ),
            ),
        },
        Denial::Suspended => unknown("the project is suspended until an administrator runs `waggle project confirm`"),
        Denial::GroupsUnconfirmed => unknown("the gateway could not confirm your groups; retry"),
        Denial::NotStated => unknown("this gateway is of a release without members; an operator must upgrade it"),
        Denial::Recorded => CallError::rejected(
            NOT_A_MEMBER,
            format!(
                "only members read the project {name:?}, and this conversation is recorded elsewhere; ask from a chat \
                 app, or outside this repository"
            ),
        ),
    }
}
