//! Simulated sites that run real commands and pull each other's feeds.

use std::collections::BTreeSet;

use waggle_domain::apply::apply;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::Principal;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::federation::{Action, Batch, Capabilities, Federate, Pulled, RecordKey, Share, Sharing};
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::query::federation::feed::{Outbound, Summary};
use waggle_domain::query::invariant;
use waggle_domain::state::command::{Command, Entry, ShardCommand, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, Row, TenantKey};

use super::world::{World, tenant};
use super::{Step, known_links};

pub(super) const ALL: Share = Share {
    send: true,
    receive: true,
    turns: true,
    transit: false,
};

pub(super) struct Sites {
    pub(super) models: Vec<Model>,
    pub(super) world: World,
    tenant: waggle_domain::base::id::TenantId,
    pub(super) now: i64,
    /// The format that each site activates.
    pub(super) formats: Vec<FormatVersion>,
    /// Who sends the next commands.
    pub(super) author: Principal,
}

pub(super) fn name(site: usize) -> String {
    format!("s{site}")
}

impl Sites {
    pub(super) fn new(count: usize) -> Self {
        Self {
            models: vec![Model::default(); count],
            world: World::default(),
            tenant: tenant(),
            now: 1_000_000,
            formats: vec![FormatVersion::SECOND; count],
            author: Principal("key:k".to_owned()),
        }
    }

    pub(super) fn rows(&self, site: usize) -> TenantRows<'_> {
        TenantRows::new(&self.models[site], &self.tenant)
    }

    pub(super) fn apply(&mut self, site: usize, command: Command) -> Outcome {
        self.now += 10;
        let stamp = Stamp {
            wall: Millis(self.now + [0, 3, -40, 55, -7][site]),
            logical: 0,
        };
        let entry = Entry {
            stamp,
            principal: self.author.clone(),
            request: None,
            command,
        };
        apply(&mut self.models[site], &entry).outcome
    }

    /// Puts a site back to an older copy, which takes longer than any clock is ahead.
    pub(super) fn restore(&mut self, site: usize, copy: Model) {
        self.now += 1_000;
        self.models[site] = copy;
    }

    pub(super) fn step(&mut self, site: usize, step: &Step) {
        known_links(&self.models[site], &mut self.world);
        let Some(mut command) = self.world.command(step) else {
            return;
        };
        if let Command::Tenant(TenantCommand::UpdateMemory(update)) = &mut command {
            update.based_on_version = self.rows(site).resolved(update.id).map_or(1, |memory| memory.version);
        }
        self.apply(site, command);
    }

    pub(super) fn federate(&mut self, site: usize, peer: usize, action: Action) -> Outcome {
        self.apply(
            site,
            TenantCommand::Federate(Box::new(Federate {
                tenant: tenant(),
                site: name(peer),
                action,
            }))
            .into(),
        )
    }

    pub(super) fn share(&mut self, site: usize, peer: usize, pattern: &str, share: Option<Share>) {
        let mut sharing = Sharing::new(self.rows(site).policy(), &name(peer));
        let pattern = pattern.parse().expect("a pattern");
        match share {
            Some(share) if self.formats[site] >= FormatVersion::SEVENTH => sharing.add(pattern, share),
            _ => sharing.set(pattern, share),
        }
        let mut policy = sharing.into_policy();
        policy.version += 1;
        self.apply(site, ShardCommand::ActivateFormat(self.formats[site]).into());
        self.apply(site, TenantCommand::InstallPolicy(tenant(), policy).into());
        while self.rows(site).needs_scan() {
            assert_eq!(self.federate(site, site, Action::Scan), Outcome::Done);
        }
        if peer != site && self.rows(peer).format() >= FormatVersion::THIRD {
            let rules = Sharing::new(self.rows(site).policy(), &name(peer)).to_rules();
            self.federate(peer, site, Action::NoteRules(Some(rules)));
        }
    }

    /// What `to` tells `from` when it pulls.
    fn request(&self, from: usize, to: usize) -> Pulled {
        let sharing = |peer| Sharing::new(self.rows(to).policy(), &name(peer));
        let is_source = |site: &usize| *site != from && sharing(*site).rules().any(|(_, share)| share.receive);
        let sources = (0..self.models.len()).filter(is_source).map(name).collect();
        // Old logs have the pulls of peers from format 5 on.
        let capabilities = Capabilities {
            format: self
                .rows(to)
                .format()
                .clamp(FormatVersion::FIFTH, FormatVersion::SEVENTH),
            has_team_rule: sharing(from).has_team_rule(),
        };
        Pulled {
            rules: sharing(from).to_rules(),
            sources: Some(sources),
            capabilities: (self.rows(from).format() >= FormatVersion::SEVENTH).then_some(capabilities),
            from: self.rows(to).peer_state(&name(from)).checkpoint,
            refused: 0,
        }
    }

    /// Pulls and merges one batch, and notes the pull as a node does. Returns its number of records.
    pub(super) fn pull(&mut self, from: usize, to: usize, limit: usize) -> Option<usize> {
        let (batch, request) = (self.read(from, to, limit), self.request(from, to));
        if self.rows(from).format() >= FormatVersion::THIRD && !request.rules.is_empty() {
            let (peer, theirs) = (name(to), Sharing::from_rules(request.rules.clone()));
            let feed = Outbound::new(self.rows(from), &peer, Some(&theirs))
                .with_sources(request.sources.clone(), request.capabilities);
            let acknowledged = feed.resume(request.from).sequence;
            self.federate(from, to, Action::NoteRules(Some(request.rules.clone())));
            self.federate(from, to, Action::NotePull(Box::new(request)));
            self.federate(from, to, Action::Acknowledge(acknowledged));
        }
        let count = batch.as_ref()?.records.len();
        assert_eq!(self.federate(to, from, Action::Merge(batch?)), Outcome::Done);
        Some(count)
    }

    pub(super) fn join(&mut self, a: usize, b: usize, pattern: &str, share: Share) {
        self.share(a, b, pattern, Some(share));
        self.share(b, a, pattern, Some(share));
    }

    /// The next batch of at most `limit` records that `to` would get from `from`.
    pub(super) fn read(&self, from: usize, to: usize, limit: usize) -> Option<Batch> {
        let (peer, theirs) = (name(to), Sharing::new(self.rows(to).policy(), &name(from)));
        theirs.rules().next()?;
        let Pulled {
            sources,
            capabilities,
            from: checkpoint,
            ..
        } = self.request(from, to);
        let feed = Outbound::new(self.rows(from), &peer, Some(&theirs))
            .with_sources(sources, capabilities)
            .continuing(checkpoint);
        let mut records = Vec::new();
        let reached = feed.read(feed.resume(checkpoint), |record| {
            let has_room = records.len() < limit;
            if has_room && !(feed.is_echo(&record) && Summary::of(&record).is_known(self.rows(to))) {
                records.push(feed.ship(record));
            }
            has_room
        });
        (reached != checkpoint).then(|| Batch {
            advance: Some((checkpoint, reached)),
            records,
            ..Batch::default()
        })
    }

    /// Pulls every feed until nothing is left, which must take few rounds.
    pub(super) fn settle(&mut self) {
        let count = self.models.len();
        for _ in 0..12 {
            let mut is_quiet = true;
            for (from, to) in (0..count * count).map(|pair| (pair / count, pair % count)) {
                is_quiet &= self.pull(from, to, usize::MAX).is_none();
            }
            if is_quiet {
                return (0..count).for_each(|site| self.check(site));
            }
        }
        panic!("the sites keep sending");
    }

    pub(super) fn check(&self, site: usize) {
        assert_eq!(invariant::check(self.models[site].rows()), []);
    }

    /// What users see of these projects, read from the graph.
    pub(super) fn graph(&self, site: usize, projects: &[&str]) -> BTreeSet<String> {
        let rows = self.rows(site);
        let inside = |id| {
            rows.resolved(id)
                .is_some_and(|memory| projects.contains(&memory.scope.project.as_str()))
        };
        let shown = |(key, row): (&Key, &Row)| {
            let Key::Tenant(_, key) = key else { return None };
            Some(match (key, row) {
                (_, Row::Memory(m)) if inside(m.id) => {
                    let aliases: Vec<_> = m.aliases.iter().map(|alias| &alias.text).collect();
                    format!(
                        "{:?}",
                        (
                            m.id,
                            &m.label,
                            &m.content,
                            &m.metadata,
                            m.kind,
                            // Each site writes its own people without its name.
                            m.stored_tags_without_facts(),
                            aliases,
                            m.valid_from,
                            m.valid_to,
                            &m.scope
                        )
                    )
                }
                (TenantKey::Evidence(id, _), Row::Evidence(e)) if inside(*id) => format!("{:?}", (e.id, id, &e.text)),
                // An id that was merged away before sharing began was never known elsewhere.
                (TenantKey::Redirect(id), Row::Redirect(into)) if rows.record(RecordKey::Memory(*id)).is_some() => {
                    format!("{id} merged into {into}")
                }
                (_, Row::Link(l)) if inside(l.source) && inside(l.target) => {
                    let resolution = l.resolution.as_ref().map(|r| (r.resolved, r.winner));
                    format!(
                        "{:?}",
                        (l.source, l.relationship, l.target, l.weight_thousandths, resolution)
                    )
                }
                (_, Row::Turn(t)) if projects.contains(&t.scope.project.as_str()) => {
                    format!("{:?}", (t.id, &t.text, BTreeSet::from_iter(&t.memories)))
                }
                _ => return None,
            })
        };
        self.models[site].rows().filter_map(shown).collect()
    }

    pub(super) fn assert_equal(&self, projects: &[&str]) {
        let first = self.graph(0, projects);
        for site in 1..self.models.len() {
            let other = self.graph(site, projects);
            assert!(
                first == other,
                "only at site 0: {:#?}; only at site {site}: {:#?}",
                &first - &other,
                &other - &first
            );
        }
    }
}
