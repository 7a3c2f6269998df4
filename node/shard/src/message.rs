//! The encoding of messages between replicas. A frame has no version, and nodes negotiate none, so neighbouring releases must be
//! able to read each other's frames. Only this module and `network.rs` know what is in a frame.

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use waggle_domain::cluster::meta::ShardId;

use crate::codec::{Input, Malformed, put_entry, put_log_id, put_membership, put_option, put_u32, put_u64, put_vote};
use crate::dormant::DormancyPoint;
use crate::node_heartbeat::DORMANT_LEADERS_MAX;
use crate::ports::{CallKind, Frame};
use crate::types::{LogId, ReplicaId, SnapshotMeta, StoredMembership, Types, Vote};

/// Most entries in one message; openraft's own limit is 300.
const ENTRIES_MAX: u32 = 4096;

/// What a message is turned into and back.
pub(crate) trait Message: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn read(input: &mut Input<'_>) -> Result<Self, Malformed>;

    fn to_bytes(&self) -> Bytes {
        let mut out = Vec::with_capacity(128);
        self.put(&mut out);
        out.into()
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut input = Input::new(bytes);
        let message = Self::read(&mut input)?;
        input.end()?;
        Ok(message)
    }

    fn frame(&self, kind: CallKind) -> Frame {
        Frame::new(kind, self.to_bytes())
    }
}

impl Frame {
    /// Whether it brings entries for the log; heartbeats and all other calls do not.
    pub fn has_entries(&self) -> bool {
        let count = |input: &mut Input<'_>| -> Result<u32, Malformed> {
            input.vote()?;
            input.option(Input::log_id)?;
            input.option(Input::log_id)?;
            input.u32()
        };
        self.kind == CallKind::Append && count(&mut Input::new(&self.body)).is_ok_and(|count| count > 0)
    }
}

/// An answer, or why the other replica has none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reply<T>(pub(crate) Result<T, String>);

impl<T: Message> Message for Reply<T> {
    fn put(&self, out: &mut Vec<u8>) {
        match &self.0 {
            Ok(answer) => {
                out.push(0);
                answer.put(out);
            }
            Err(why) => {
                out.push(1);
                crate::codec::put_bytes(out, why.as_bytes());
            }
        }
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        if input.flag()? {
            Ok(Self(Err(String::from_utf8_lossy(input.bytes()?).into_owned())))
        } else {
            T::read(input).map(|answer| Self(Ok(answer)))
        }
    }
}

impl Message for AppendEntriesRequest<Types> {
    fn put(&self, out: &mut Vec<u8>) {
        put_vote(out, &self.vote);
        put_option(out, self.prev_log_id.as_ref(), put_log_id);
        put_option(out, self.leader_commit.as_ref(), put_log_id);
        put_u32(out, u32::try_from(self.entries.len()).unwrap_or(u32::MAX));
        for entry in &self.entries {
            put_entry(out, entry);
        }
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        let vote = input.vote()?;
        let prev_log_id = input.option(Input::log_id)?;
        let leader_commit = input.option(Input::log_id)?;
        let count = input.u32()?;
        if count > ENTRIES_MAX {
            return Err(Malformed::Shape("entries"));
        }
        let entries = (0..count).map(|_| input.entry()).collect::<Result<_, _>>()?;
        Ok(Self {
            vote,
            prev_log_id,
            entries,
            leader_commit,
        })
    }
}

/// The response to an append. Unlike openraft's result, it repeats no log ID of the request, and has no conflict hint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AppendResponse {
    Success,
    /// The follower has only the entries up to this one. No release sends it.
    PartialSuccess(Option<LogId>),
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<Types>> for AppendResponse {
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            // A follower takes all entries of a request, or none.
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

impl Message for AppendResponse {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Success => out.push(0),
            Self::PartialSuccess(log_id) => {
                out.push(1);
                put_option(out, log_id.as_ref(), put_log_id);
            }
            Self::Conflict => out.push(2),
            Self::HigherVote(vote) => {
                out.push(3);
                put_vote(out, vote);
            }
        }
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        Ok(match input.u8()? {
            0 => Self::Success,
            1 => Self::PartialSuccess(input.option(Input::log_id)?),
            2 => Self::Conflict,
            3 => Self::HigherVote(input.vote()?),
            _ => return Err(Malformed::Shape("an append answer")),
        })
    }
}

/// A request for a vote or a pre-vote. Unlike openraft's, it says only that a leader asked for the election, and not which.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct VoteCall {
    pub(crate) vote: Vote,
    pub(crate) last_log_id: Option<LogId>,
    pub(crate) is_leader_transfer: bool,
}

impl From<VoteRequest<Types>> for VoteCall {
    fn from(request: VoteRequest<Types>) -> Self {
        Self {
            vote: request.vote,
            last_log_id: request.last_log_id,
            is_leader_transfer: request.leadership_transfer_from.is_some(),
        }
    }
}

impl Message for VoteCall {
    fn put(&self, out: &mut Vec<u8>) {
        put_vote(out, &self.vote);
        put_option(out, self.last_log_id.as_ref(), put_log_id);
        out.push(u8::from(self.is_leader_transfer));
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            vote: input.vote()?,
            last_log_id: input.option(Input::log_id)?,
            is_leader_transfer: input.flag()?,
        })
    }
}

impl Message for VoteResponse<Types> {
    fn put(&self, out: &mut Vec<u8>) {
        put_vote(out, &self.vote);
        put_option(out, self.last_log_id.as_ref(), put_log_id);
        out.push(u8::from(self.vote_granted));
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        let (vote, last_log_id) = (input.vote()?, input.option(Input::log_id)?);
        Ok(Self::new(vote, last_log_id, input.flag()?))
    }
}

impl Message for TransferLeaderRequest<Types> {
    fn put(&self, out: &mut Vec<u8>) {
        put_vote(out, self.from_leader());
        put_u64(out, *self.to_node_id());
        put_option(out, self.last_log_id(), put_log_id);
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        Ok(Self::new(input.vote()?, input.u64()?, input.option(Input::log_id)?))
    }
}

impl Message for TransferLeaderResponse<Types> {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Ok(()) => out.push(0),
            Err(TransferLeaderError::VoteChanged { expected, actual }) => {
                out.push(1);
                put_vote(out, expected);
                put_vote(out, actual);
            }
            Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
                out.push(2);
                put_option(out, expected.as_ref(), put_log_id);
                put_option(out, actual.as_ref(), put_log_id);
            }
        }
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        Ok(match input.u8()? {
            0 => Ok(()),
            1 => Err(TransferLeaderError::VoteChanged {
                expected: input.vote()?,
                actual: input.vote()?,
            }),
            2 => Err(TransferLeaderError::LogNotFlushed {
                expected: input.option(Input::log_id)?,
                actual: input.option(Input::log_id)?,
            }),
            _ => return Err(Malformed::Shape("a transfer answer")),
        })
    }
}

/// What goes beside the files of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotHead {
    pub(crate) vote: Vote,
    pub(crate) meta: SnapshotMeta,
}

impl Message for SnapshotHead {
    fn put(&self, out: &mut Vec<u8>) {
        put_vote(out, &self.vote);
        put_option(out, self.meta.last_log_id.as_ref(), put_log_id);
        put_option(out, self.meta.last_membership.log_id().as_ref(), put_log_id);
        put_membership(out, self.meta.last_membership.membership());
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        let vote = input.vote()?;
        let last_log_id = input.option(Input::log_id)?;
        let log_id = input.option(Input::log_id)?;
        let last_membership = StoredMembership::new(log_id, input.membership()?);
        Ok(Self {
            vote,
            meta: SnapshotMeta {
                last_log_id,
                last_membership,
            },
        })
    }
}

impl Message for SnapshotResponse<Types> {
    fn put(&self, out: &mut Vec<u8>) {
        put_vote(out, &self.vote);
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        input.vote().map(Self::new)
    }
}

/// Shows that the sending node is alive, and periodically lists its dormant leaders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NodeHeartbeat {
    pub(crate) node: u64,
    /// Another one after each start of the node.
    pub(crate) incarnation: u64,
    /// All dormant leaders with a follower on the receiving node. `None` if this heartbeat carries no list.
    pub(crate) dormant_leaders: Option<Vec<DormantLeader>>,
}

/// A dormant leader, and the position that its follower must be at to become dormant too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DormantLeader {
    pub(crate) shard: ShardId,
    pub(crate) from: ReplicaId,
    pub(crate) to: ReplicaId,
    pub(crate) point: DormancyPoint,
}

impl Message for NodeHeartbeat {
    fn put(&self, out: &mut Vec<u8>) {
        put_u64(out, self.node);
        put_u64(out, self.incarnation);
        put_option(out, self.dormant_leaders.as_ref(), |out, dormant_leaders| {
            put_u32(out, u32::try_from(dormant_leaders.len()).unwrap_or(u32::MAX));
            for leader in dormant_leaders {
                put_u32(out, leader.shard.0);
                put_u64(out, leader.from);
                put_u64(out, leader.to);
                put_vote(out, &leader.point.vote);
                put_log_id(out, &leader.point.last);
            }
        });
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        let node = input.u64()?;
        let incarnation = input.u64()?;
        let dormant_leaders = input.option(|input| {
            let count = count(input)?;
            (0..count).map(|_| read_dormant_leader(input)).collect()
        })?;
        Ok(Self {
            node,
            incarnation,
            dormant_leaders,
        })
    }
}

fn count(input: &mut Input<'_>) -> Result<u32, Malformed> {
    let count = input.u32()?;
    if count as usize > DORMANT_LEADERS_MAX {
        return Err(Malformed::Shape("the count of dormant leaders"));
    }
    Ok(count)
}

fn read_dormant_leader(input: &mut Input<'_>) -> Result<DormantLeader, Malformed> {
    Ok(DormantLeader {
        shard: ShardId(input.u32()?),
        from: input.u64()?,
        to: input.u64()?,
        point: DormancyPoint {
            vote: input.vote()?,
            last: input.log_id()?,
        },
    })
}

/// The listed shards whose followers refused to become dormant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeHeartbeatResponse {
    pub(crate) refused: Vec<ShardId>,
}

impl Message for NodeHeartbeatResponse {
    fn put(&self, out: &mut Vec<u8>) {
        put_u32(out, u32::try_from(self.refused.len()).unwrap_or(u32::MAX));
        for shard in &self.refused {
            put_u32(out, shard.0);
        }
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Malformed> {
        let count = count(input)?;
        let refused = (0..count).map(|_| input.u32().map(ShardId)).collect::<Result<_, _>>()?;
        Ok(Self { refused })
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use openraft::vote::RaftLeaderId;

    use super::*;
    use crate::types::{LeaderId, LogEntry};

    fn vote() -> Vote {
        Vote {
            leader_id: LeaderId::new(3, 2),
            committed: true,
        }
    }

    fn log_id() -> LogId {
        LogId::new(LeaderId::new(3, 2), 41)
    }

    fn check<T: Message + Debug + PartialEq>(message: T) {
        let bytes = message.to_bytes();
        assert_eq!(T::from_bytes(&bytes).as_ref(), Ok(&message));
        for length in 0..bytes.len() {
            assert!(T::from_bytes(&bytes[..length]).is_err(), "{message:?} cut at {length}");
        }
    }

    #[test]
    fn votes_and_append_responses_keep_their_released_bytes() {
        let leader = [3_u64.to_le_bytes(), 2_u64.to_le_bytes()].concat();
        let vote_bytes = [&leader[..], &[1]].concat();
        let mut request = VoteRequest::new(vote(), Some(log_id()));
        request.leadership_transfer_from = Some(vote());
        let expected = [&vote_bytes[..], &[1], &leader[..], &41_u64.to_le_bytes(), &[1]].concat();
        assert_eq!(VoteCall::from(request).to_bytes(), expected);

        let conflict = AppendError::Conflict {
            log_id: log_id(),
            hint: None,
        };
        for (result, expected) in [
            (Ok(Some(log_id())), vec![0]),
            (Err(conflict), vec![2]),
            (Err(AppendError::HigherVote(vote())), [&[3], &vote_bytes[..]].concat()),
        ] {
            assert_eq!(AppendResponse::from(result).to_bytes(), expected);
        }
    }

    #[test]
    fn messages_read_back() {
        check(VoteCall::from(VoteRequest::new(vote(), Some(log_id()))));
        let leader = |shard| DormantLeader {
            shard: ShardId(shard),
            from: 7,
            to: 8,
            point: DormancyPoint {
                vote: vote(),
                last: log_id(),
            },
        };
        for dormant_leaders in [None, Some(Vec::new()), Some(vec![leader(1), leader(2)])] {
            check(NodeHeartbeat {
                node: 3,
                incarnation: u64::MAX,
                dormant_leaders,
            });
        }
        check(NodeHeartbeatResponse {
            refused: vec![ShardId(4), ShardId(9)],
        });
        check(Reply(Ok(VoteResponse::<Types>::new(vote(), None, true))));
        check(Reply::<VoteResponse<Types>>(Err("halted".to_owned())));
        check(AppendResponse::PartialSuccess(Some(log_id())));
        check(AppendResponse::HigherVote(vote()));
        check(TransferLeaderRequest::<Types>::new(vote(), 2, Some(log_id())));
        check::<TransferLeaderResponse<Types>>(Err(TransferLeaderError::LogNotFlushed {
            expected: Some(log_id()),
            actual: None,
        }));
        check(SnapshotHead {
            vote: vote(),
            meta: SnapshotMeta {
                last_log_id: Some(log_id()),
                ..Default::default()
            },
        });

        let append = AppendEntriesRequest::<Types> {
            vote: vote(),
            prev_log_id: None,
            leader_commit: Some(log_id()),
            entries: vec![LogEntry {
                log_id: log_id(),
                payload: openraft::EntryPayload::Blank,
            }],
        };
        let read = AppendEntriesRequest::<Types>::from_bytes(&append.to_bytes()).expect("reads back");
        assert_eq!(format!("{read:?}"), format!("{append:?}"));

        assert!(append.frame(CallKind::Append).has_entries());
        let heartbeat = AppendEntriesRequest::<Types> {
            entries: Vec::new(),
            ..append
        };
        assert!(!heartbeat.frame(CallKind::Append).has_entries());
        assert!(
            !VoteCall::from(VoteRequest::new(vote(), None))
                .frame(CallKind::Vote)
                .has_entries()
        );
    }
}
