//! Operations on one shard.

use std::collections::BTreeMap;
use std::time::Duration;

use waggle_proto::wire::meta_service_client::MetaServiceClient;

use crate::ops::prelude::*;
use crate::route::timed;

const DIGEST_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Deserialize, JsonSchema)]
pub(crate) struct TransferLeader {
    shard: u32,
    /// Default: chosen by the leader
    #[schemars(range(min = 1))]
    to_node: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CompareReplicas {
    shard: u32,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetLoad {}

/// What a verification found.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Equal,
    /// A replica is unreadable, or a majority has other rows.
    Damaged,
    /// Replicas differ, and no majority agrees.
    Disputed,
    /// Not every replica has a digest for the same log index.
    #[default]
    Incomplete,
}

output! {
    #[derive(Deserialize)]
    pub struct Verification {
        #[serde(flatten)]
        comparison: ReplicaComparison,
        #[serde(default)]
        verdict: Verdict,
        /// The nodes whose replica is unreadable or outvoted.
        #[serde(default)]
        damaged: Vec<u64>,
    }

    pub(crate) struct Load {
        shards: Vec<ShardLoad>,
    }

    pub(crate) struct ShardLoad {
        shard: u32,
        /// An estimate for the largest replica, without its log and search indexes.
        bytes: u64,
        /// Calls from gateways to all replicas in the last minute.
        calls_per_minute: u64,
    }

    #[derive(Deserialize)]
    pub struct LeaderTransfer {
        shard: u32,
        leader: u64,
        took_ms: u64,
    }

    #[derive(Deserialize)]
    pub struct ReplicaComparison {
        shard: u32,
        equal: bool,
        replicas: Vec<ReplicaDigest>,
    }

    /// Has either a `digest` or a `problem`.
    #[derive(Deserialize)]
    pub struct ReplicaDigest {
        node: u64,
        applied_index?: Option<u64>,
        digest?: Option<String>,
        problem?: Option<String>,
    }
}

impl Operation for TransferLeader {
    type Output = LeaderTransfer;
    const TITLE: &str = "Transfer leadership";
    const DESCRIPTION: &str = "Make another replica the leader of a shard.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::TransferLeaderRequest {
            shard: self.shard,
            to_node: self.to_node.unwrap_or(0),
        };
        let reply = cx
            .app
            .cluster
            .at_leader(self.shard, |channel, left| async move {
                let mut client = MetaServiceClient::new(channel);
                client.transfer_leader(timed(request, left)).await
            })
            .await?;
        Ok(LeaderTransfer {
            shard: self.shard,
            leader: reply.leader_node,
            took_ms: reply.took_ms,
        }
        .into())
    }
}

impl Operation for CompareReplicas {
    type Output = Verification;
    const TITLE: &str = "Compare replicas";
    const DESCRIPTION: &str = "The digest of each replica of a shard, at the same log index. Writes go on meanwhile.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let digests = cx.app.cluster.verify(self.shard, DIGEST_TIMEOUT).await?;
        let unreadable = digests.iter().filter(|digest| digest.found.is_damaged);
        let unreadable = unreadable.map(|digest| digest.node.0).collect();
        let replicas = digests.into_iter().map(|digest| {
            let has_digest = digest.found.problem.is_empty();
            ReplicaDigest {
                node: digest.node.0,
                applied_index: has_digest.then_some(digest.log_index),
                digest: has_digest.then(|| hex::encode(&digest.found.digest)),
                problem: (!has_digest).then_some(digest.found.problem),
            }
        });
        Ok(compare(self.shard, replicas.collect(), unreadable).into())
    }
}

fn compare(shard: u32, replicas: Vec<ReplicaDigest>, mut damaged: Vec<u64>) -> Verification {
    let hashed = || replicas.iter().filter(|replica| replica.digest.is_some());
    let at_its_index = |one: &ReplicaDigest| {
        let index = one.applied_index;
        hashed().filter(move |other| other.applied_index == index)
    };
    let agreeing = |one: &ReplicaDigest| at_its_index(one).filter(|other| other.digest == one.digest).count();
    let majority = hashed().find(|one| 2 * agreeing(one) > replicas.len());
    let outvoted = majority
        .into_iter()
        .flat_map(|most| at_its_index(most).filter(|other| other.digest != most.digest));
    damaged.extend(outvoted.map(|replica| replica.node));
    let equal = majority.is_some_and(|most| agreeing(most) == replicas.len());
    let verdict = if equal {
        Verdict::Equal
    } else if !damaged.is_empty() {
        Verdict::Damaged
    } else if hashed().any(|one| agreeing(one) < at_its_index(one).count()) {
        Verdict::Disputed
    } else {
        Verdict::Incomplete
    };
    Verification {
        comparison: ReplicaComparison { shard, equal, replicas },
        verdict,
        damaged,
    }
}

impl Operation for GetLoad {
    type Output = Load;
    const TITLE: &str = "Size and load";
    const DESCRIPTION: &str = "The bytes and calls of each shard, or with ?tenant_id= those of one tenant.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = cx.selected_tenant.as_ref().map_or("", |tenant| tenant.as_str());
        let mut shards: BTreeMap<u32, ShardLoad> = BTreeMap::new();
        for replica in cx.app.cluster.load(tenant).await {
            let load = shards.entry(replica.shard).or_default();
            load.shard = replica.shard;
            load.bytes = load.bytes.max(replica.bytes);
            load.calls_per_minute += replica.calls_per_minute;
        }
        Ok(Reply::from(Load {
            shards: shards.into_values().collect(),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_rows_at_the_same_entry_are_a_difference() {
        let judged = |found: &[Option<(u64, &str)>]| {
            let replica = |(node, found): (u64, &Option<(u64, &str)>)| ReplicaDigest {
                node,
                applied_index: found.map(|(index, _)| index),
                digest: found.map(|(_, digest)| digest.to_owned()),
                problem: None,
            };
            let result = compare(1, (1..).zip(found).map(replica).collect(), Vec::new());
            (result.verdict, result.damaged)
        };
        let (a, b) = (Some((5, "aa")), Some((5, "bb")));
        assert_eq!(judged(&[a, a, a]), (Verdict::Equal, vec![]));
        assert_eq!(judged(&[a, b, a]), (Verdict::Damaged, vec![2]));
        assert_eq!(judged(&[a, b, None]), (Verdict::Disputed, vec![]));
        assert_eq!(judged(&[a, a, Some((6, "bb"))]), (Verdict::Incomplete, vec![]));
        assert_eq!(judged(&[a, a, None]), (Verdict::Incomplete, vec![]));
    }
}
