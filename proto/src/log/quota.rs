//! Usage per agent.

use waggle_domain::governance::quota::Charge;

use super::generated as pb;
use super::malformed::Malformed;
use super::message::Persisted;

impl Persisted for Charge {
    type Message = pb::Charge;

    fn to_message(&self) -> pb::Charge {
        pb::Charge {
            agent: self.agent.clone(),
            memories: self.memories,
            stored_bytes: self.stored_bytes,
            transcript_bytes: self.transcript_bytes,
        }
    }

    fn from_message(m: pb::Charge) -> Result<Self, Malformed> {
        Ok(Self {
            agent: m.agent,
            memories: m.memories,
            stored_bytes: m.stored_bytes,
            transcript_bytes: m.transcript_bytes,
        })
    }
}
