//! Conversions between protocol messages and the domain.

use std::collections::BTreeSet;

use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::federation::{
    BATCH_RECORDS_MAX, Checkpoint, RecordKey, RevisionId, Rules, Share, Sharing, Sites, check_site_name,
};
use waggle_domain::governance::policy::{Pattern, Policy};
use waggle_domain::query::federation::feed::Summary;
use waggle_proto::wire::{federation as wire, site};

use crate::{Code, Error};

/// The stored rules of a link, and exclusions for restricted projects. Release 0.6.0 refuses more.
pub(crate) const RULES_MAX: usize = Policy::VALUES_MAX + 500;
/// Of the exclusions' patterns, so that a request fits in its frame.
const DERIVED_BYTES_MAX: usize = 48 << 10;

pub const fn checkpoint(at: Checkpoint) -> wire::Checkpoint {
    wire::Checkpoint {
        sequence: at.sequence,
        wall: at.stamp.wall.0,
        logical: at.stamp.logical,
        rules: at.rules,
    }
}

pub(crate) const fn checkpoint_of(at: wire::Checkpoint) -> Checkpoint {
    Checkpoint {
        sequence: at.sequence,
        stamp: Stamp {
            wall: Millis(at.wall),
            logical: at.logical,
        },
        rules: at.rules,
    }
}

pub fn rules(sharing: &Sharing) -> Vec<site::Rule> {
    sharing.rules().map(|(pattern, share)| rule(pattern, share)).collect()
}

fn rule(pattern: &Pattern, share: Share) -> site::Rule {
    site::Rule {
        pattern: pattern.to_string(),
        send: share.send,
        receive: share.receive,
        turns: share.turns,
        transit: share.transit,
    }
}

/// The rules in force: those that every release takes, and those for which an earlier one would reject a whole request.
pub(crate) fn rules_for_peer(sharing: &Sharing) -> (Vec<site::Rule>, Vec<site::Rule>) {
    // The stored rules get their places first, because an exclusion is enforced here anyway.
    let mut all = Vec::from_iter(rules_that_fit(sharing));
    let room = Policy::VALUES_MAX.saturating_sub(sharing.rules().count());
    let mut derived = 0;
    let further = all.extract_if(.., |(pattern, _)| {
        if pattern.is_project_name() {
            return true;
        }
        let is_derived = sharing.rules().all(|(stored, _)| stored != pattern);
        derived += usize::from(is_derived);
        is_derived && derived > room
    });
    let further = further.map(|(pattern, share)| rule(&pattern, share)).collect();
    (
        all.iter().map(|(pattern, share)| rule(pattern, *share)).collect(),
        further,
    )
}

/// Further exclusions are only enforced here. An exception below one is needed only if that one is sent.
fn rules_that_fit(sharing: &Sharing) -> Rules {
    let stored = BTreeSet::from_iter(sharing.rules().map(|(pattern, _)| pattern));
    let (mut rules, derived): (Rules, Rules) = sharing
        .to_rules()
        .into_iter()
        .partition(|(pattern, _)| stored.contains(pattern));
    let mut derived = Vec::from_iter(derived);
    derived.sort_by_key(|(_, share)| *share == Share::default());
    let mut bytes = 0;
    for (pattern, share) in derived.into_iter().take(RULES_MAX - Policy::VALUES_MAX) {
        bytes += pattern.to_string().len();
        if bytes > DERIVED_BYTES_MAX {
            break;
        }
        rules.insert(pattern, share);
    }
    rules
}

/// Adds a request's further rules to its others.
pub(crate) fn take_further_rules(request: &mut wire::Request) {
    let further = std::mem::take(&mut request.further_rules);
    if further.is_empty() {
        return;
    }
    request.sends.resize(request.rules.len(), false);
    for mut rule in further {
        request.sends.push(std::mem::take(&mut rule.send));
        request.rules.push(rule);
    }
}

pub fn rule_of(rule: &site::Rule) -> Result<(Pattern, Share), String> {
    let share = Share {
        send: rule.send,
        receive: rule.receive,
        turns: rule.turns,
        transit: rule.transit,
    };
    Ok((Pattern::of_any_project(&rule.pattern)?, share))
}

/// Checks the lists of a request before it waits for anything.
pub(crate) fn check_request(request: &wire::Request) -> Result<(), Error> {
    if let Some(wire::request::Kind::Fetch(wanted)) = &request.kind {
        keys_of(&wanted.keys)?;
    }
    let sources = request.sources.as_ref().map_or(&[][..], |sources| &sources.names);
    check_count("sources", sources.len(), Sites::PEERS_MAX)?;
    sources
        .iter()
        .try_for_each(|name| check_site_name(name))
        .map_err(|why| Code::Malformed.with(why))?;
    check_count("rules", request.rules.len(), Policy::VALUES_MAX)?;
    if request
        .rules
        .iter()
        .any(|rule| rule.pattern.parse::<Pattern>().is_err())
    {
        return Err(Code::Malformed.with("invalid namespace pattern"));
    }
    check_count("further rules", request.further_rules.len(), RULES_MAX)
}

/// The other sites that the requester receives from.
pub(crate) fn sources_of(request: &wire::Request) -> BTreeSet<String> {
    let names = request.sources.iter().flat_map(|sources| &sources.names);
    names.cloned().collect()
}

pub(crate) fn peer_rules_of(request: &wire::Request) -> wire::PeerRules {
    let mut rules = request.rules.clone();
    for (rule, sends) in rules.iter_mut().zip(&request.sends) {
        rule.send = *sends;
    }
    wire::PeerRules {
        says_what_it_sends: true,
        has_team_rule: request.has_team_rule,
        rules,
    }
}

pub fn sharing_of(rules: &[site::Rule]) -> Result<Sharing, Error> {
    let rules: Result<Vec<_>, _> = rules.iter().map(rule_of).collect();
    Ok(Sharing::from_rules(
        rules.map_err(|_| Code::Malformed.with("invalid namespace pattern"))?,
    ))
}

pub(crate) fn summary(summary: Summary, digest: u64) -> wire::Summary {
    let head = |id: RevisionId| wire::summary::Head {
        wall: id.stamp.wall.0,
        logical: id.stamp.logical,
        site: id.site,
    };
    wire::Summary {
        key: summary.key.to_bytes(),
        generation: summary.generation,
        heads: summary.heads.into_iter().map(head).collect(),
        digest,
        attributes_digest: 0,
    }
}

pub(crate) fn summary_of(summary: &wire::Summary) -> Result<Summary, Error> {
    let id = |head: &wire::summary::Head| RevisionId {
        stamp: Stamp {
            wall: Millis(head.wall),
            logical: head.logical,
        },
        site: head.site.clone(),
    };
    Ok(Summary {
        key: key_of(&summary.key)?,
        generation: summary.generation,
        heads: summary.heads.iter().map(id).collect(),
    })
}

fn key_of(bytes: &[u8]) -> Result<RecordKey, Error> {
    RecordKey::from_bytes(bytes).ok_or_else(|| Code::Malformed.with("invalid record key"))
}

pub fn keys_of(keys: &[Vec<u8>]) -> Result<Vec<RecordKey>, Error> {
    check_count("keys", keys.len(), BATCH_RECORDS_MAX)?;
    keys.iter().map(|key| key_of(key)).collect()
}

pub(crate) fn check_count(what: &str, count: usize, max: usize) -> Result<(), Error> {
    if count > max {
        return Err(Code::TooLarge.with(format_args!("{count} {what}; the limit is {max}")));
    }
    Ok(())
}
