//! Undoes a merge: turns one alias of a node into a node of its own. REST only.

use waggle_proto::wire::SplitAliasRequest;

use super::ToolCall;
use crate::fault::Fault;
use crate::mcp::result::Answer;
use crate::mcp::translate;
use crate::route::timed;

pub(super) async fn run(call: &ToolCall<'_>) -> Result<Answer, Fault> {
    let request = SplitAliasRequest {
        context: None,
        id: call.arguments.id("node_id"),
        alias: call.arguments.text("alias").to_owned(),
    };
    let reply = call
        .app
        .cluster
        .history(call.caller, &call.call, |mut client, context, left| {
            let request = timed(
                SplitAliasRequest {
                    context: Some(context),
                    ..request.clone()
                },
                left,
            );
            async move { client.split_alias(request).await }
        })
        .await?;
    Ok(Answer {
        head: translate::full_node(&reply.memory.unwrap_or_default(), call.tenant()).map(),
        ..Answer::default()
    })
}
