//! A write with its links to stored memories.

use waggle_domain::base::id::{LinkId, MemoryId};
use waggle_domain::state::command::RememberLinked;

use super::generated as pb;
use super::malformed::{Malformed, bounded, id};
use super::message::{Persisted, from_messages, needed, to_messages};

impl Persisted for RememberLinked {
    type Message = pb::RememberLinked;

    fn to_message(&self) -> pb::RememberLinked {
        let superseded = |(memory, link): &(MemoryId, LinkId)| pb::remember_linked::Superseded {
            memory: memory.bytes().to_vec(),
            link: link.bytes().to_vec(),
        };
        pb::RememberLinked {
            remember: Some(self.remember.to_message()),
            supersedes: self.supersedes.iter().map(superseded).collect(),
            turn_links: to_messages(&self.turn_links),
        }
    }

    fn from_message(m: pb::RememberLinked) -> Result<Self, Malformed> {
        bounded("linked.supersedes", m.supersedes.len())?;
        let superseded = |m: &pb::remember_linked::Superseded| {
            let memory = id("superseded.memory", &m.memory, MemoryId::from_bytes)?;
            Ok((memory, id("superseded.link", &m.link, LinkId::from_bytes)?))
        };
        Ok(Self {
            remember: needed("linked.remember", m.remember)?,
            supersedes: m.supersedes.iter().map(superseded).collect::<Result<_, Malformed>>()?,
            turn_links: from_messages("linked.turn_links", m.turn_links)?,
        })
    }
}
