//! Moves of slots and tenants between shards.

use waggle_domain::cluster::placement::moves::MoveState;

use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListMoves {}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct StartMove {
    slot: Option<u32>,
    /// Instead of a slot
    tenant: Name<NAME_BYTES_MAX>,
    /// The target shard
    to: u32,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct AbortMove {
    id: u64,
}

output! {
    #[derive(Deserialize)]
    pub struct Moves {
        moves: Vec<Move>,
    }

    #[derive(Deserialize)]
    pub struct Move {
        #[serde(rename = "move")]
        id: u64,
        slot: Option<u32>,
        tenant: Option<String>,
        from: u32,
        to: u32,
        state: String,
        step: Option<String>,
        rows: u64,
        /// The target's lag.
        changes_missing: u64,
        writes_waited_ms: u64,
        started_at: i64,
        changed_at: i64,
        why: Option<String>,
    }
}

impl Operation for ListMoves {
    type Output = Moves;
    const TITLE: &str = "List moves";
    const DESCRIPTION: &str = "Active and recent moves.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let moves = cx.send_meta(wire::ListMovesRequest {}).await?.moves;
        Ok(Moves {
            moves: moves.into_iter().map(Into::into).collect(),
        }
        .into())
    }
}

impl Operation for StartMove {
    type Output = Move;
    const TITLE: &str = "Start a move";
    const DESCRIPTION: &str = "Move a slot or a tenant to another shard, online.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if self.slot.is_some() != self.tenant.0.is_empty() {
            return Err(Fault::validation("slot", "name a slot or a tenant, not both"));
        }
        let unit = Some(wire::MoveUnit {
            slot: self.slot,
            tenant: self.tenant.0,
        });
        let request = wire::StartMoveRequest {
            principal: cx.principal(),
            unit,
            target: self.to,
        };
        Ok(Move::from(cx.send_meta(request).await?).into())
    }
}

impl Operation for AbortMove {
    type Output = Move;
    const TITLE: &str = "Abort a move";
    const DESCRIPTION: &str = "Abort a move that has not switched to its target yet.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::AbortMoveRequest {
            principal: cx.principal(),
            id: self.id,
        };
        Ok(Move::from(cx.send_meta(request).await?).into())
    }
}

impl From<wire::MoveInfo> for Move {
    fn from(info: wire::MoveInfo) -> Self {
        let stored = info.r#move.unwrap_or_default();
        let unit = stored.unit.unwrap_or_default();
        let state = u8::try_from(stored.state).ok().and_then(MoveState::from_number);
        let unless_empty = |text: String| (!text.is_empty()).then_some(text);
        Self {
            id: stored.id,
            slot: unit.slot,
            tenant: unless_empty(unit.tenant),
            from: stored.source,
            to: stored.target,
            state: state.map_or("unknown", MoveState::word).to_owned(),
            step: unless_empty(info.step),
            rows: info.rows,
            changes_missing: info.lag,
            writes_waited_ms: info.frozen_ms,
            started_at: stored.started_at,
            changed_at: stored.changed_at,
            why: unless_empty(stored.why),
        }
    }
}
