//! Quotas: limits in the tenant's policy, and the usage that they are compared with.
//!
//! Tenants and namespaces are measured by the counters that statistics use. Agents have counters of their own, which are kept
//! from the moment that the tenant first has an agent quota.

use std::fmt;

use crate::governance::policy::{Pattern, Policy};

/// The limit that overrides a less specific one without limiting anything.
pub const UNLIMITED: i64 = i64::MAX;
/// Stays set when the last agent quota is removed, so that the counters remain correct.
const COUNTS_AGENTS: &str = "quota.counts_agents";

/// What a quota limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    Memories,
    /// Labels, contents, aliases and turns, before compression.
    StoredBytes,
    /// Turns, before compression.
    TranscriptBytes,
}

impl Resource {
    pub const ALL: [Self; 3] = [Self::Memories, Self::StoredBytes, Self::TranscriptBytes];

    pub const fn word(self) -> &'static str {
        match self {
            Self::Memories => "memories",
            Self::StoredBytes => "stored_bytes",
            Self::TranscriptBytes => "transcript_bytes",
        }
    }
}

/// Whom a quota limits. In a setting, the name may be a namespace pattern, or `*` for every agent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Tenant,
    Namespace(String),
    /// The principal of a credential, not the `agent_id` that a caller chooses.
    Agent(String),
}

impl Subject {
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Tenant => "tenant",
            Self::Namespace(_) => "namespace",
            Self::Agent(_) => "agent",
        }
    }

    pub fn name(&self) -> &str {
        match self {
            Self::Tenant => "",
            Self::Namespace(name) | Self::Agent(name) => name,
        }
    }

    /// The subject of a setting, from user input.
    pub fn parse(kind: &str, name: &str) -> Result<Self, String> {
        let is_principal = matches!(name.split_once(':'), Some(("key" | "user", rest)) if !rest.is_empty());
        match kind {
            "tenant" => Ok(Self::Tenant),
            "namespace" => Ok(Self::Namespace(name.parse::<Pattern>()?.to_string())),
            "agent" if name == "*" || is_principal => Ok(Self::Agent(name.to_owned())),
            "agent" => Err("an agent is named by its credential: key:ID, user:AUTHOR, or * for each".to_owned()),
            _ => Err("must be tenant, namespace or agent".to_owned()),
        }
    }

    fn setting(&self, resource: Resource) -> String {
        format!("quota.{}.{}", self.kind(), resource.word())
    }

    /// Sets or removes a limit.
    pub fn set_limit(&self, policy: &mut Policy, resource: Resource, limit: Option<i64>) {
        policy.set(
            &self.setting(resource),
            Pattern::from_stored(self.name().to_owned()),
            limit,
        );
        if matches!(self, Self::Agent(_)) && limit.is_some() {
            policy.set(COUNTS_AGENTS, Pattern::document(), Some(1));
        }
    }

    /// The most specific limit, or `None` if there is none.
    pub fn limit(&self, policy: &Policy, resource: Resource) -> Option<u64> {
        let setting = self.setting(resource);
        let exactly = |name: &str| {
            let values = policy.settings.get(&setting)?;
            values.get(&Pattern::from_stored(name.to_owned())).copied()
        };
        let limit = match self {
            Self::Tenant => exactly(""),
            Self::Namespace(name) => policy.resolve(&setting, name),
            Self::Agent(name) => exactly(name).or_else(|| exactly("*")),
        };
        u64::try_from(limit.filter(|limit| *limit != UNLIMITED)?).ok()
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tenant => f.write_str("the tenant"),
            Self::Namespace(name) | Self::Agent(name) => write!(f, "{} '{}'", self.kind(), name.escape_debug()),
        }
    }
}

/// What one item, or all items together, cost an agent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Charge {
    pub agent: String,
    pub memories: u64,
    pub stored_bytes: u64,
    pub transcript_bytes: u64,
}

impl Charge {
    /// Counts another charge in or out, with `u64::saturating_add` or `u64::saturating_sub`.
    pub(crate) fn count(&mut self, other: &Self, by: fn(u64, u64) -> u64) {
        self.memories = by(self.memories, other.memories);
        self.stored_bytes = by(self.stored_bytes, other.stored_bytes);
        self.transcript_bytes = by(self.transcript_bytes, other.transcript_bytes);
    }

    pub(crate) const fn of(&self, resource: Resource) -> u64 {
        match resource {
            Resource::Memories => self.memories,
            Resource::StoredBytes => self.stored_bytes,
            Resource::TranscriptBytes => self.transcript_bytes,
        }
    }
}

/// The limit of the most specific pattern that covers a project's name, other than `*`.
pub(crate) fn limit_by_name(policy: &Policy, name: &str, resource: Resource) -> Option<u64> {
    let (_, limit) = policy.find_number_by_name(&Subject::Namespace(String::new()).setting(resource), name)?;
    u64::try_from(*limit).ok().filter(|_| *limit != UNLIMITED)
}

/// Whether apply has anything to check or count.
pub(crate) fn is_set(policy: &Policy) -> bool {
    policy.settings.keys().any(|name| name.starts_with("quota."))
}

pub(crate) fn counts_agents(policy: &Policy) -> bool {
    policy.settings.contains_key(COUNTS_AGENTS)
}

/// Every limit as it was set.
pub fn settings(policy: &Policy) -> Vec<(Subject, Resource, i64)> {
    let kinds: [fn(String) -> Subject; 3] = [|_| Subject::Tenant, Subject::Namespace, Subject::Agent];
    let mut all = Vec::new();
    for subject in kinds {
        for resource in Resource::ALL {
            let values = policy.settings.get(&subject(String::new()).setting(resource));
            for (pattern, limit) in values.into_iter().flatten() {
                all.push((subject(pattern.to_string()), resource, *limit));
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_limit_applies() {
        let mut policy = Policy::default();
        for (kind, name, limit) in [
            ("namespace", "Team/*", 5),
            ("namespace", "team/free", UNLIMITED),
            ("agent", "*", 7),
            ("agent", "user:https://idp/a#Bo", 0),
        ] {
            let subject = Subject::parse(kind, name).unwrap();
            subject.set_limit(&mut policy, Resource::Memories, Some(limit));
        }
        for (subject, limit) in [
            (Subject::Tenant, None),
            (Subject::Namespace("team/a".to_owned()), Some(5)),
            (Subject::Namespace("team/free".to_owned()), None),
            (Subject::Namespace("teams".to_owned()), None),
            (Subject::Agent("user:https://idp/a#Bo".to_owned()), Some(0)),
            (Subject::Agent("user:https://idp/a#bo".to_owned()), Some(7)),
        ] {
            assert_eq!(subject.limit(&policy, Resource::Memories), limit, "{subject}");
            assert_eq!(subject.limit(&policy, Resource::StoredBytes), None, "{subject}");
        }
        assert_eq!(settings(&policy).len(), 4);
        assert!(Subject::parse("agent", "claude").is_err());
    }
}
