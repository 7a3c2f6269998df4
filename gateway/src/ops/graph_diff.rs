use waggle_domain::base::time::Millis;

use super::prelude::*;

/// The least that an entry takes of a budget.
const ENTRY_BYTES_MIN: u32 = 80;

#[derive(Deserialize, JsonSchema)]
pub(super) struct GraphDiff {
    /// Default 24h
    since: Option<Time>,
    /// Default now
    until: Option<Time>,
    #[serde(flatten)]
    scope: Scope,
    #[serde(flatten)]
    paging: Paging,
}

output! {
    pub(super) struct Diff {
        since: String,
        until: String,
        generated_at: String,
        counts: DiffCounts,
        warnings?: Vec<&'static str>,
        added_nodes: Vec<BriefNode>,
        updated_nodes: Vec<BriefNode>,
        closed_nodes: Vec<BriefNode>,
        deleted_nodes: Vec<Tombstone>,
        contradiction_edges?: Vec<BriefEdge>,
        resolved_conflicts?: Vec<Edge>,
        created_edges?: Vec<BriefEdge>,
    }

    pub(super) struct DiffCounts {
        added_nodes: u64,
        updated_nodes: u64,
        closed_nodes: u64,
        deleted_nodes: u64,
        created_edges: u64,
        contradiction_edges: u64,
        resolved_conflicts: u64,
    }
}

impl Operation for GraphDiff {
    type Output = Diff;
    const TITLE: &str = "What changed";
    const DESCRIPTION: &str = "Memories and edges added, changed, closed, deleted in a period.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let started = cx.walk.as_ref().map_or(cx.now, |walk| walk.started);
        let since = self.since.map_or(started.plus(-Millis::DAY), Time::millis);
        if since > started {
            let what = format!("field 'since' ({since}) lies in the future; nothing has changed since then");
            return Err(Fault::validation("since", what));
        }
        let until = cx.first_page_stamp().or(self.until.map(|at| at.0));
        if until.is_some_and(|until| until < since.0) {
            let what = format!("field 'until' lies before since ({since}); exchange the two");
            return Err(Fault::validation("until", what));
        }
        let scope = Some(self.scope.into_wire());
        // With more than a page can show, the cursor continues through a long list.
        let listed_max = cx.shown_count() + self.paging.bytes() / ENTRY_BYTES_MIN;
        let found = cx
            .send(wire::DiffRequest {
                context: None,
                scope,
                since: since.0,
                until,
                listed_max,
            })
            .await?;
        let counts = found.counts.unwrap_or_default();
        let memories = [&found.added, &found.updated, &found.closed].map(Vec::len);
        let links = [&found.links, &found.contradictions, &found.resolved].map(Vec::len);
        let longest = memories.into_iter().chain(links).fold(found.deleted.len(), usize::max);
        let is_cut = found.more && longest < listed_max as usize;
        let output = Diff {
            since: time(found.since),
            until: time(found.until),
            generated_at: time(started.0),
            counts: DiffCounts {
                added_nodes: counts.added,
                updated_nodes: counts.updated,
                closed_nodes: counts.closed,
                deleted_nodes: counts.deleted,
                created_edges: counts.links,
                contradiction_edges: counts.contradictions,
                resolved_conflicts: counts.resolved,
            },
            warnings: warnings([(is_cut, "list_cut"), (found.incomplete, "period_cut")]),
            ..Diff::default()
        };
        // What needs attention comes first: conflicts, then removals, then additions.
        let mut items = Vec::new();
        macro_rules! add {
            ($($list:ident: $rows:ident),*) => {$(
                items.extend(found.$rows.iter().map(|row| Item::named(list!(Diff.$list), row.into(), &id(&row.id))));
            )*};
        }
        add!(contradiction_edges: contradictions, resolved_conflicts: resolved, deleted_nodes: deleted);
        add!(closed_nodes: closed, updated_nodes: updated, added_nodes: added, created_edges: links);
        let mut reply = Reply::with_items(output, cx.unseen(items));
        reply.answer.read_stamp = found.until;
        Ok(reply)
    }
}
