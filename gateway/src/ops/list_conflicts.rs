use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListConflicts {
    /// Resolved too
    include_resolved: bool,
    limit: Int<1, LIST_MAX, 25>,
    #[serde(flatten)]
    scope: Scope,
    #[serde(flatten)]
    _paging: Paging,
}

output! {
    pub(super) struct Conflicts {
        warnings?: Vec<&'static str>,
        conflicts: Vec<ListedConflict>,
    }

    pub(super) struct ListedConflict {
        state: &'static str,
        edge: BriefEdge,
        reason?: String,
        created_at: String,
        source_node?: Option<BriefNode>,
        target_node?: Option<BriefNode>,
        winner?: String,
        resolved_by?: String,
        resolved_at?: Option<String>,
    }
}

impl Operation for ListConflicts {
    type Output = Conflicts;
    const TITLE: &str = "Conflicts";
    const DESCRIPTION: &str = "Open contradictions and replacements, newest first.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::ListConflictsRequest {
            context: None,
            scope: Some(self.scope.into_wire()),
            include_resolved: self.include_resolved,
            limit: self.limit.0,
            until: cx.first_page_stamp(),
        };
        let found = cx.send(request).await?;
        let output = Conflicts {
            warnings: warnings([(found.more, "list_cut")]),
            conflicts: Vec::new(),
        };
        let mut reply = Reply::with_items(output, cx.unseen(found.conflicts.iter().filter_map(item)));
        reply.answer.read_stamp = found.until;
        Ok(reply)
    }
}

fn item(conflict: &wire::Conflict) -> Option<Item> {
    let link = conflict.link.as_ref()?;
    let resolution = link.resolution.clone().unwrap_or_default();
    let value = ListedConflict {
        state: conflict_state(link),
        edge: link.into(),
        reason: link.reason.clone(),
        created_at: time(link.created_at),
        source_node: conflict.source.as_ref().map(Into::into),
        target_node: conflict.target.as_ref().map(Into::into),
        winner: id(&resolution.winner),
        resolved_by: resolution.by,
        resolved_at: resolution.at.map(time),
    };
    Some(Item::named(list!(Conflicts.conflicts), value, &id(&link.id)))
}
