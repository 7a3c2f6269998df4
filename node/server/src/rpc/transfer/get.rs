//! One memory or link as it is now, and nothing around it.

use std::sync::Arc;

use waggle_proto::wire::list_request::What;
use waggle_proto::wire::{self, GetReply, GetRequest};
use waggle_recall::briefing::whole_sentence;

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::rpc::views;

pub(super) async fn handle(engine: &Arc<Engine>, request: GetRequest) -> Result<GetReply, CallError> {
    let what = request.what();
    let call = Call::new(engine, request.context)?;
    match what {
        What::Memories => {
            let id = wire::memory_id("node_id", &request.id)?;
            call.linearize().await?;
            call.read_few(move |engine, rows| {
                let memory = rows.resolved(id);
                let memory = memory.ok_or_else(|| CallError::not_found("memory", &id.to_string()))?;
                Ok(GetReply {
                    memory: Some(views::full(rows, &memory, engine.now(rows))),
                    link: None,
                    line: whole_sentence(rows, &memory, engine.now(rows)).unwrap_or(memory.content),
                })
            })
            .await
        }
        What::Links => {
            let id = wire::link_id("edge_id", &request.id)?;
            call.linearize().await?;
            call.read_few(move |_, rows| {
                let link = rows.link(id);
                let link = link.ok_or_else(|| CallError::not_found("link", &id.to_string()))?;
                Ok(GetReply {
                    memory: None,
                    line: String::new(),
                    link: Some(wire::link(&link)),
                })
            })
            .await
        }
        What::Turns => Err(CallError::invalid("what", "a turn is read with its memory, or listed")),
    }
}
