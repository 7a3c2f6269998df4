//! Admits nodes to the cluster and changes their state.

use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ClusterId, NodeId, NodeState};

use crate::join_token::{self, Token};
use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CreateJoinToken {
    ttl_seconds: Int<1, 604_800, 3_600>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SetNodeState {
    node: u64,
    state: TargetState,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum TargetState {
    Active,
    Draining,
    Decommissioning,
}

output! {
    #[derive(Deserialize)]
    pub struct JoinToken {
        token: String,
        id: String,
        expires_at: String,
    }

    #[derive(Deserialize)]
    pub struct NodeStateChange {
        node: u64,
        state: String,
        placement_version: u64,
    }
}

impl Operation for CreateJoinToken {
    type Output = JoinToken;
    const TITLE: &str = "Create a join token";
    const DESCRIPTION: &str = "A token with which a node joins the cluster.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (id, secret) = join_token::draw().map_err(|_| Fault::internal())?;
        let expires_at = cx.now.plus(i64::from(self.ttl_seconds.0) * Millis::SECOND);
        let request = wire::CreateJoinTokenRequest {
            principal: cx.principal(),
            id: id.0.clone(),
            secret_hash: join_token::hash(&secret),
            expires_at: expires_at.0,
        };
        let reply = cx.send_meta(request).await?;
        let token = Token {
            cluster: ClusterId(reply.cluster_id.try_into().map_err(|_| Fault::internal())?),
            id,
            secret,
            contacts: reply
                .nodes
                .into_iter()
                .map(|node| (NodeId(node.id), node.address))
                .collect(),
        };
        Ok(JoinToken {
            token: token.text(),
            id: token.id.0,
            expires_at: expires_at.to_string(),
        }
        .into())
    }
}

impl Operation for SetNodeState {
    type Output = NodeStateChange;
    const TITLE: &str = "Set a node's state";
    const DESCRIPTION: &str = "Drain, reactivate or decommission a node.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let state = match self.state {
            TargetState::Active => NodeState::Active,
            TargetState::Draining => NodeState::Draining,
            TargetState::Decommissioning => NodeState::Decommissioning,
        };
        let request = wire::SetNodeStateRequest {
            principal: cx.principal(),
            node: self.node,
            state: state.number().into(),
        };
        let placement_version = cx.send_meta(request).await?.version;
        Ok(NodeStateChange {
            node: self.node,
            state: state.word().to_owned(),
            placement_version,
        }
        .into())
    }
}
