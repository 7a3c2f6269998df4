//! Compares the share rules of two sites: what crosses, and which command is missing.

use std::collections::BTreeSet;

use waggle_domain::federation::{Share, Sharing};
use waggle_domain::governance::policy::Pattern;
use waggle_domain::governance::projects::path_of;
use waggle_domain::governance::repositories::ALL;
use waggle_federation::convert;
use waggle_proto::wire::federation::Link;
use waggle_proto::wire::site::Feed;

/// A site with its rules for the other.
pub(super) struct Side<'a> {
    pub(super) name: &'a str,
    pub(super) sharing: Sharing,
}

impl Side<'_> {
    fn share(&self, pattern: &Pattern) -> Share {
        if pattern.to_string() == ALL {
            return self.sharing.of_team();
        }
        self.sharing.covering(pattern).unwrap_or_default()
    }

    fn patterns(&self) -> BTreeSet<&Pattern> {
        self.sharing.rules().map(|(pattern, _)| pattern).collect()
    }
}

/// Fills in the peer's side of a feed. `projects` are those of the patterns' prefixes that exist here.
pub(super) fn describe(feed: &mut Feed, ours: &Side<'_>, peer: &str, link: &Link, projects: &[String]) {
    let reported = link.rules.get(&feed.tenant).cloned().unwrap_or_default();
    let sharing = convert::sharing_of(&reported.rules).unwrap_or_else(|_| Sharing::from_rules([]));
    let theirs = Side {
        name: peer,
        sharing: sharing.with_team_rule(reported.has_team_rule),
    };
    feed.peer_rules = reported.rules;
    if !link.connected && feed.peer_rules.is_empty() {
        return;
    }
    let patterns = &ours.patterns() | &theirs.patterns();
    for pattern in &patterns {
        let name = pattern.to_string();
        // No rule lets a restricted project cross.
        if ours.sharing.excludes(path_of(&name)) {
            continue;
        }
        // `acme/*` covers `acme` too, but unless that is a project, whoever wrote it has only left out the `/*`.
        let is_at_both = ours.patterns().contains(pattern) && theirs.patterns().contains(pattern);
        if !is_at_both && patterns.contains(&Pattern::from_stored(format!("{name}/*"))) && !projects.contains(&name) {
            continue;
        }
        let here = ours.share(pattern);
        let there = theirs.share(pattern);
        let leaves = here.send && there.receive;
        let arrives = there.send && here.receive;
        feed.outbound.extend(leaves.then(|| name.clone()));
        feed.inbound.extend(arrives.then(|| name.clone()));
        if leaves || arrives {
            continue;
        }
        if (here.send || here.receive)
            && theirs
                .sharing
                .covering(pattern)
                .is_some_and(|rule| !rule.send && !rule.receive)
        {
            // That is meant, so no command is offered.
            feed.mismatches.push(format!("{peer} excludes '{pattern}'"));
        } else if here.send || here.receive {
            feed.mismatches.push(missing(&theirs, ours, pattern, &feed.tenant));
        } else if (there.send || there.receive) && ours.sharing.covering(pattern).is_none() {
            feed.mismatches.push(missing(ours, &theirs, pattern, &feed.tenant));
        }
    }
    feed.shares_nothing = link.connected && feed.outbound.is_empty() && feed.inbound.is_empty();
}

fn missing(lacking: &Side<'_>, other: &Side<'_>, pattern: &Pattern, tenant: &str) -> String {
    let (site, peer) = (lacking.name, other.name);
    let transit = if other.share(pattern).transit { " --transit" } else { "" };
    format!(
        "{site} does not share '{pattern}'; at {site}, run `waggle site share {peer} '{pattern}'{transit} --tenant-id {tenant}`"
    )
}

/// What is missing, if nothing can cross for one of a connected peer's tenants, or it has none.
pub(super) fn warning(site: &str, peer: &str, link: &Link, feeds: &[Feed]) -> Option<String> {
    let mut idle = feeds.iter().find(|feed| feed.shares_nothing).cloned();
    if feeds.is_empty() {
        let mut feed = Feed {
            tenant: link.rules.keys().min().cloned().unwrap_or_default(),
            ..Feed::default()
        };
        describe(
            &mut feed,
            &Side {
                name: site,
                sharing: Sharing::from_rules([]),
            },
            peer,
            link,
            &[],
        );
        idle = Some(feed);
    }
    let first = idle?.mismatches.into_iter().next();
    Some(first.unwrap_or_else(|| format!("no rule lets anything cross; run `waggle site share {peer} PATTERN` here, and `waggle site share {site} PATTERN` there")))
}

#[cfg(test)]
mod tests {
    use waggle_proto::wire::federation::PeerRules;

    use super::*;

    /// `>` before a pattern only sends, and `<` only receives.
    fn sharing(rules: &str) -> Sharing {
        Sharing::from_rules(rules.split_whitespace().map(|rule| {
            let share = Share {
                send: !rule.starts_with('<'),
                receive: !rule.starts_with('>'),
                ..Share::default()
            };
            (rule.trim_start_matches(['<', '>']).parse().unwrap(), share)
        }))
    }

    #[test]
    fn the_command_for_a_missing_rule_has_the_other_sides_transit() {
        let lacking = Side {
            name: "tokyo",
            sharing: sharing(""),
        };
        let mut other = Side {
            name: "paris",
            sharing: sharing("a"),
        };
        for transit in [false, true] {
            other.sharing.set_transit(transit);
            assert_eq!(
                missing(&lacking, &other, &"a".parse().unwrap(), "acme").contains("--transit"),
                transit
            );
        }
    }

    #[test]
    fn a_link_is_idle_unless_two_rules_meet() {
        for (ours, theirs, outbound, inbound, command) in [
            ("a/*", "a/*", "a/*", "a/*", None),
            ("*", ".all a/b", ".all a/b", ".all a/b", None),
            (">a", "<a", "a", "", None),
            ("stored/*", "stored", "stored", "stored", None),
            ("a/*", "a", "", "", Some("at tokyo, run `waggle site share paris 'a/*'")),
            ("a", "a/*", "", "", Some("at paris, run `waggle site share tokyo 'a/*'")),
            ("<a", "<a", "", "", Some("at tokyo, run `waggle site share paris 'a'")),
            ("", "a", "", "", Some("at paris, run `waggle site share tokyo 'a'")),
            ("", "", "", "", Some("`waggle site share tokyo PATTERN`")),
        ] {
            let rules = PeerRules {
                rules: convert::rules(&sharing(theirs)),
                has_team_rule: true,
                says_what_it_sends: true,
            };
            let link = Link {
                connected: true,
                rules: [(String::new(), rules)].into(),
                ..Link::default()
            };
            let mut feed = Feed::default();
            describe(
                &mut feed,
                &Side {
                    name: "paris",
                    sharing: sharing(ours),
                },
                "tokyo",
                &link,
                &["stored".to_owned()],
            );
            assert_eq!(
                [feed.outbound.join(" "), feed.inbound.join(" ")],
                [outbound, inbound],
                "{ours} and {theirs}"
            );
            let said = warning("paris", "tokyo", &link, &[feed]);
            assert_eq!(said.is_some(), command.is_some(), "{ours} and {theirs}");
            assert!(
                said.unwrap_or_default().contains(command.unwrap_or_default()),
                "{ours} and {theirs}"
            );
        }
    }
}
