//! The output of `waggle site` for people.

use waggle_client::output::table;
use waggle_proto::wire::site::{Feed, Offer, Overview, Peer, Planned, Project, Quarantine, Rule, Shared};

pub(super) fn joined(overview: Overview) -> String {
    let line = |peer: &Peer| {
        let next = if peer.feeds.is_empty() {
            "Next, run `waggle site share` at both sites"
        } else {
            "`waggle site list` shows the progress"
        };
        format!(
            "Joined {} ({}) as {}. {next}.\n",
            peer.name, peer.fingerprint, overview.name
        )
    };
    overview.peers.iter().map(line).collect()
}

pub(super) fn offer(offer: Offer) -> String {
    let peer = offer.peer;
    let (Some(terms), Some(planned)) = (offer.terms, offer.shared) else {
        return format!("The invitation of {peer} has no terms, so accepting it shares nothing.\n");
    };
    let listing = listing(offer.added_projects);
    let counted = if terms.can_be_asked { "now" } else { "when it invited" };
    format!(
        "{peer} invites this site to share the tenant {}. These would be the rules here:\n\n{}\
         Stored data that arrives, as {peer} counted it {counted}: {} memories and {} turns. It can also change and delete what is shared.\n{listing}",
        terms.tenant,
        shared(Shared {
            applied: true,
            ..planned
        }),
        terms.memories,
        terms.turns
    )
}

/// What accepting does to the list of projects.
fn listing(added: Vec<Project>) -> String {
    if added.is_empty() {
        return String::new();
    }
    let row = |project: Project| {
        let access = if project.is_read_only {
            "read-only, without members"
        } else {
            "-"
        };
        vec![project.name, access.to_owned(), project.description]
    };
    let rows = Vec::from_iter(added.into_iter().map(row));
    format!(
        "\nAccepting lists these projects here, unless you pass --no-projects:\n{}What people store outside the listed projects is personal.\n",
        table(&["PROJECT", "ACCESS", "DESCRIPTION"], &rows)
    )
}

pub(super) const fn names(are_sent: bool) -> &'static str {
    if are_sent {
        "The peer gets the names of the authors whose records it gets.\n"
    } else {
        "The names of this site's authors stay here.\n"
    }
}

pub(super) fn peers(overview: Overview) -> String {
    if overview.peers.is_empty() {
        return "No peers. Add one with `waggle site invite`.\n".to_owned();
    }
    let row = |peer: &Peer| {
        let lag = peer
            .feeds
            .iter()
            .map(|feed| feed.outbound_lag_seconds)
            .fold(0.0, f64::max);
        let quarantined: u32 = peer.feeds.iter().map(|feed| feed.quarantined).sum();
        let error = peer
            .error
            .iter()
            .chain(peer.feeds.iter().flat_map(|feed| &feed.error))
            .next();
        let code = error.and_then(|error| error.split(':').next()).unwrap_or("-");
        vec![
            peer.name.clone(),
            peer.state.clone(),
            peer.feeds.len().to_string(),
            format!("{lag:.1} s"),
            quarantined.to_string(),
            code.to_owned(),
        ]
    };
    let rows: Vec<_> = overview.peers.iter().map(row).collect();
    let mut peers = table(&["PEER", "STATE", "TENANTS", "LAG", "QUARANTINED", "ERROR"], &rows);
    for peer in &overview.peers {
        peers.extend(
            peer.warning
                .iter()
                .map(|missing| format!("\nNothing crosses with {}: {missing}\n", peer.name)),
        );
    }
    format!("This site is {} ({}).\n\n{peers}", overview.name, overview.fingerprint)
}

fn line(label: &str, value: impl std::fmt::Display) -> String {
    format!("{label:<23}{value}\n")
}

pub(super) fn details(overview: Overview) -> String {
    let mut text = String::new();
    for peer in overview.peers {
        let addresses = if peer.addresses.is_empty() {
            "none; it dials this site".to_owned()
        } else {
            peer.addresses.join(", ")
        };
        text.extend([
            line("peer", peer.name),
            line("state", peer.state),
            line("fingerprint", peer.fingerprint),
            line("addresses", addresses),
        ]);
        text.extend(peer.is_paused_by_restore.then(|| line("paused by", "a restore")));
        text.extend(peer.error.map(|error| line("error", error)));
        text.extend(peer.warning.map(|missing| line("nothing crosses", missing)));
        text.extend(peer.feeds.iter().map(feed));
    }
    text
}

fn feed(feed: &Feed) -> String {
    let at_least = if feed.truncated { "at least " } else { "" };
    let mut text = format!("\n{}", line("tenant", &feed.tenant));
    text.extend(feed.scanning.then(|| line("initial scan", "running")));
    text += &line(
        "outbound lag",
        format!(
            "{at_least}{} records, {:.1} s",
            feed.outbound_lag_records, feed.outbound_lag_seconds
        ),
    );
    text += &line("inbound lag", format!("{} records", feed.inbound_lag_records));
    text += &line(
        "unconfirmed deletions",
        format!("{at_least}{}", feed.unconfirmed_deletions),
    );
    text.extend(feed.unconfirmed.iter().map(|record| line("", record)));
    text.extend((feed.skipped_deletions > 0).then(|| line("skipped deletions", feed.skipped_deletions)));
    text += &line("quarantined", feed.quarantined);
    text += &line("refused by the peer", feed.refused_by_peer);
    text.extend(feed.error.iter().map(|error| line("error", error)));
    text.extend(feed.peer_error.iter().map(|cause| line("error at the peer", cause)));
    for (label, patterns) in [("leaves", &feed.outbound), ("arrives", &feed.inbound)] {
        text += &line(
            label,
            if patterns.is_empty() {
                "-".to_owned()
            } else {
                patterns.join(" ")
            },
        );
    }
    text += &line("authors' names", if feed.sends_names { "sent" } else { "not sent" });
    text += &match feed.peer_role.as_str() {
        "main_office" => line("projects", "this site follows the peer"),
        "branch" => line("projects", "the peer follows this site"),
        _ => line("projects", "each site decides for itself"),
    };
    text.extend(
        feed.differences
            .iter()
            .map(|difference| line("not followed", difference)),
    );
    text.extend(feed.mismatches.iter().map(|mismatch| line("mismatch", mismatch)));
    text += &format!("\nThis site's rules:\n{}", rules(&feed.rules));
    if !feed.peer_rules.is_empty() {
        text += &format!(
            "\nThe peer's rules, as it last reported them:\n{}",
            rules(&feed.peer_rules)
        );
    }
    text
}

fn rules(rules: &[Rule]) -> String {
    let row = |rule: &Rule| {
        let flags = [rule.send, rule.receive, rule.turns, rule.transit].map(|flag| if flag { "yes" } else { "no" });
        [rule.pattern.as_str()]
            .into_iter()
            .chain(flags)
            .map(str::to_owned)
            .collect()
    };
    table(
        &["PATTERN", "SEND", "RECEIVE", "MESSAGES", "TRANSIT"],
        &rules.iter().map(row).collect::<Vec<_>>(),
    )
}

pub(super) fn shared(shared: Shared) -> String {
    let row = |planned: Planned| {
        vec![
            planned.namespace,
            planned.project,
            planned.memories.to_string(),
            planned.links.to_string(),
            planned.turns.to_string(),
        ]
    };
    let rows: Vec<_> = shared.outbound.into_iter().map(row).collect();
    let mut outbound = if rows.is_empty() {
        "No stored data may leave under these rules.\n".to_owned()
    } else {
        format!(
            "Stored data that may leave:\n{}",
            table(&["NAMESPACE", "PROJECT", "MEMORIES", "LINKS", "MESSAGES"], &rows)
        )
    };
    let sent = shared.deletions;
    let kept = shared.old_deletions;
    outbound.extend((sent > 0).then(|| format!("Earlier deletions that reach the peer: {sent}\n")));
    outbound.extend((kept > 0).then(|| format!("Deletions from before format 3 that stay here: {kept}\n")));
    outbound += names(shared.sends_names);
    outbound.extend(shared.warnings.iter().map(|warning| format!("warning: {warning}\n")));
    let note = if shared.applied {
        ""
    } else {
        "Dry run: nothing was changed.\n"
    };
    format!("{}\n{outbound}{note}", rules(&shared.rules))
}

pub(super) fn quarantine(quarantine: Quarantine) -> String {
    let rows: Vec<_> = quarantine
        .records
        .into_iter()
        .map(|entry| vec![entry.record, entry.reason, entry.at])
        .collect();
    let listed = if rows.is_empty() {
        "The quarantine is empty.\n".to_owned()
    } else {
        table(&["RECORD", "REASON", "REFUSED"], &rows)
    };
    match quarantine.removed {
        0 => listed,
        removed => format!("Records that left the quarantine: {removed}\n{listed}"),
    }
}

pub(super) fn rotated(overview: Overview) -> String {
    let Overview { name, fingerprint, .. } = overview;
    format!(
        "This site has a new key, and its peers are paused. For each peer:\n\
         1. there: waggle site trust {name} {fingerprint}\n\
         2. then here: waggle site resume PEER\n\
         A peer without `site trust` must be upgraded, or remove this site and join it again.\n"
    )
}
