//! The keys, rows and commands of format 2.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::kind::Relationship;
use waggle_domain::federation::{
    Action, Attributes, Batch, Checkpoint, Coverage, Federate, FederationKey, Peer, PeerState, PeerView, Pulled,
    Quarantined, Reach, Record, RecordKey, Refusal, Revision, RevisionId, Rules, Share, Shipped, Sites, Terms,
    Validity, Value,
};
use waggle_domain::governance::policy::{Pattern, Policy};
use waggle_domain::state::command::{ClusterCommand, Command, ShardCommand, SplitAlias, TenantCommand};
use waggle_domain::state::federation_rows::{FederationRow, FeedState};

use super::Draw;

impl Draw {
    fn site(&mut self) -> String {
        self.pick(&["a", "a-b", "ab"]).to_owned()
    }

    fn pattern(&mut self) -> Pattern {
        self.pick(&["*", "team/*", "default"]).parse().expect("a pattern")
    }

    pub(super) fn record_key(&mut self) -> RecordKey {
        let (id, tag) = (self.memory_id(), self.pick(&[1, 2, 3, 4, 5, 6, 7]));
        RecordKey::from_bytes(&[&[tag][..], &id.bytes()].concat()).unwrap_or(RecordKey::Link(
            id,
            self.pick(Relationship::ALL),
            self.memory_id(),
        ))
    }

    pub fn federation_key(&mut self) -> FederationKey {
        match self.below(9) {
            6 => FederationKey::Reach(self.record_key()),
            7 => FederationKey::View(self.site()),
            8 => FederationKey::FormerName,
            0 => FederationKey::State,
            1 => FederationKey::Record(self.record_key()),
            2 => FederationKey::Feed(self.u64()),
            3 => FederationKey::Dependent(self.bytes(), self.record_key()),
            4 => FederationKey::Peer(self.site()),
            _ => FederationKey::Quarantine(self.site(), self.record_key()),
        }
    }

    pub fn policy(&mut self) -> Policy {
        let mut policy = Policy {
            version: self.u64(),
            ..Policy::default()
        };
        policy.set(
            &format!("share.{}", self.site()),
            self.pattern(),
            Some(self.pick(&[0, 3, 15])),
        );
        policy
    }

    pub fn sites(&mut self) -> Sites {
        let peer = |draw: &mut Self| Peer {
            name: draw.site(),
            fingerprint: draw.bytes::<2>().to_vec(),
            addresses: draw.list(Self::text),
            paused: draw.flag(),
            invitation: draw.bytes::<2>().to_vec(),
            invitation_expires: draw.time(),
        };
        Sites {
            version: self.u64(),
            name: self.site(),
            private_key: self.bytes::<2>().to_vec(),
            peers: self.list(peer),
            removed: Vec::new(),
            first_key: Vec::new(),
        }
    }

    fn federated_record(&mut self) -> Record {
        let id = |draw: &mut Self| RevisionId {
            stamp: draw.stamp(),
            site: draw.site(),
        };
        let values = [
            Value::Turn(Box::new(self.turn())),
            Value::Memory(Box::new(self.memory())),
            Value::Attributes(Attributes::of(&self.memory())),
            Value::Validity(Validity::of(&self.memory())),
            Value::Merged {
                into: self.memory_id(),
                text: self.stamp(),
            },
            Value::Evidence(self.memory_id(), Box::new(self.evidence())),
            Value::Link(Box::new(self.link())),
            Value::Removed,
        ];
        let heads = values.into_iter().filter_map(|value| {
            self.maybe(|draw| Revision {
                id: id(draw),
                value,
                mac: draw.maybe(Self::bytes),
            })
        });
        Record {
            heads: heads.collect(),
            key: self.record_key(),
            projects: [self.text()].into(),
            superseded: self.list(id).into_iter().collect(),
            generation: 0,
        }
    }

    fn checkpoint(&mut self) -> Checkpoint {
        Checkpoint {
            sequence: self.u64(),
            stamp: self.stamp(),
            rules: self.number(),
        }
    }

    pub fn federation_row(&mut self) -> FederationRow {
        match self.below(6) {
            0 => FederationRow::State(FeedState {
                site: self.site(),
                head: self.u64(),
                tracked: [self.pattern()].into(),
                scan: self.maybe(Self::tenant_key),
            }),
            1 => FederationRow::Record(self.u64(), self.federated_record()),
            2 => FederationRow::Feed(self.record_key(), self.stamp()),
            3 => FederationRow::Dependent,
            4 => FederationRow::Peer(PeerState {
                checkpoint: self.checkpoint(),
                head: self.u64(),
                acknowledged: self.u64(),
                acknowledged_at: self.time(),
                quarantined: self.u32(),
            }),
            _ => FederationRow::Quarantine(Quarantined {
                reason: self.pick(&Refusal::ALL),
                at: self.time(),
            }),
        }
    }

    pub(super) fn rules(&mut self) -> Rules {
        [(self.pattern(), Share::from_bits(self.pick(&[0, 3, 15])))].into()
    }

    fn terms(&mut self) -> Terms {
        Terms {
            ours: self.rules(),
            theirs: self.rules(),
            sources: self.maybe(|draw| [draw.site()].into()),
            ..Terms::default()
        }
    }

    pub(super) fn peer_view(&mut self) -> FederationRow {
        FederationRow::View(PeerView {
            receives: self.maybe(Self::rules),
            terms: self.list(Self::terms),
            earlier: self.maybe(|draw| Coverage {
                terms: draw.terms(),
                until: draw.u64(),
                restarted_at: draw.checkpoint(),
            }),
            refused: self.u32(),
            skipped: [self.record_key()].into(),
        })
    }

    pub(super) fn reach(&mut self) -> FederationRow {
        FederationRow::Reach(Reach {
            peers: self.maybe(|draw| [draw.site()].into()),
            is_owed: self.flag(),
        })
    }

    pub(super) fn note_pull(&mut self) -> Action {
        Action::NotePull(Box::new(Pulled {
            rules: self.rules(),
            sources: self.maybe(|draw| [draw.site()].into()),
            capabilities: None,
            from: self.checkpoint(),
            refused: self.u32(),
        }))
    }

    pub(super) fn federate(&mut self, action: fn(&mut Self) -> Action) -> Command {
        Command::Tenant(TenantCommand::Federate(Box::new(Federate {
            tenant: self.tenant(),
            site: self.site(),
            action: action(self),
        })))
    }

    pub(super) fn format_2_command(&mut self, number: usize) -> Command {
        let action = match number {
            0 => return Command::Shard(ShardCommand::ActivateFormat(FormatVersion::SECOND)),
            1 => return Command::Cluster(ClusterCommand::SetSites(self.sites())),
            2 => return Command::Cluster(ClusterCommand::SetPolicy(self.tenant(), self.policy())),
            3 => return Command::Tenant(TenantCommand::InstallPolicy(self.tenant(), self.policy())),
            4 => {
                return Command::Tenant(TenantCommand::SplitAlias(Box::new(SplitAlias {
                    tenant: self.tenant(),
                    id: self.memory_id(),
                    alias: self.text(),
                    new_id: self.memory_id(),
                    label: self.text(),
                    statement: self.statement(),
                    rules_version: self.u32(),
                    evidence: self.list(Self::u32),
                })));
            }
            5 => Action::Scan,
            6 => Action::Acknowledge(self.u64()),
            7 => Action::Drop(self.list(Self::record_key)),
            8..=13 => return self.erasure(number - 8),
            _ => Action::Merge(Batch {
                advance: self.maybe(|draw| (draw.checkpoint(), draw.checkpoint())),
                head: self.u64(),
                records: vec![Shipped {
                    erased: false,
                    record: self.federated_record(),
                    vector: self.vector_draft(),
                }],
                refused: self.list(|draw| (draw.record_key(), draw.pick(&Refusal::ALL))),
            }),
        };
        Command::Tenant(TenantCommand::Federate(Box::new(Federate {
            tenant: self.tenant(),
            site: self.site(),
            action,
        })))
    }
}
