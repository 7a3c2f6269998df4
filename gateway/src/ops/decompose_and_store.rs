use super::observe_conversation::{StoredNode, add_stored};
use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct DecomposeAndStore {
    /// The text
    content: Text<MESSAGE_BYTES_MAX>,
    /// What all is part of
    context: OptionalText<QUERY_BYTES_MAX>,
    #[serde(flatten)]
    scope: Scope,
}

output! {
    pub(super) struct Decomposed {
        created_count: usize,
        reused_count: usize,
        context_node_id?: String,
        redactions?: u32,
        project?: String,
        #[serde(flatten)]
        readers: Readers,
        scope_note?: String,
        warnings?: Vec<&'static str>,
        nodes: Vec<StoredNode>,
        edges: Vec<BriefEdge>,
        conflicts?: Vec<Conflict>,
    }
}

impl Operation for DecomposeAndStore {
    type Output = Decomposed;
    const TITLE: &str = "Store a text in pieces";
    const DESCRIPTION: &str = "Split a text into single memories and link them.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let scope = self.scope.into_wire();
        let project = scope.project.clone();
        let request = wire::DecomposeRequest {
            context: None,
            scope: Some(scope),
            content: self.content.0,
            about: self.context.0,
        };
        let request = crate::hooks::pre_store(cx.app, cx.caller, &cx.call, request).await?;
        let stored = cx.send(request).await?;
        let created_count = stored.stored.iter().filter(|stored| stored.created).count();
        // A piece may have merged into a memory that has more readers than the others.
        let all = stored.stored.iter().flat_map(|one| &one.memory).map(Readers::of_memory);
        let readers = all.max_by_key(|readers| readers.audience == "end_users");
        let mut reply = Reply::from(Decomposed {
            readers: readers.unwrap_or_else(|| Readers::of_project(&project)),
            project,
            created_count,
            reused_count: stored.stored.len() - created_count,
            context_node_id: id(&stored.about_id),
            redactions: stored.redactions,
            scope_note: stored.scope_note,
            warnings: warnings([(stored.stored.is_empty(), "nothing_to_store")]),
            ..Decomposed::default()
        });
        let lists = (
            list!(Decomposed.conflicts),
            list!(Decomposed.nodes),
            list!(Decomposed.edges),
        );
        add_stored(&mut reply, lists, &stored.conflicts, &stored.stored, &stored.links);
        Ok(reply)
    }
}
