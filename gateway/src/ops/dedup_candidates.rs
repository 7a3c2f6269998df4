use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct DedupCandidates {
    #[serde(flatten)]
    scope: Scope,
    #[schemars(range(min = 0.85, max = 0.99), extend("default" = 0.85))]
    threshold: f64,
    /// Leave out the sections of documents, and pairs that differ in a quantity or a time
    #[schemars(extend("x-hidden" = true))]
    only_mergeable: bool,
    #[serde(flatten)]
    _paging: Paging,
}

output! {
    pub(super) struct Duplicates {
        threshold: f64,
        total_nodes_scanned: u32,
        warnings?: Vec<&'static str>,
        pairs: Vec<DuplicatePair>,
    }

    pub(super) struct DuplicatePair {
        a: BriefNode,
        b: BriefNode,
        similarity: f64,
        blocked_by: Vec<String>,
    }
}

impl Operation for DedupCandidates {
    type Output = Duplicates;
    const TITLE: &str = "Possible duplicates";
    const DESCRIPTION: &str = "Near-duplicate pairs in a project, and what blocks a merge.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::DuplicatesRequest {
            context: None,
            scope: Some(self.scope.into_wire()),
            threshold_thousandths: to_thousandths(self.threshold),
            only_mergeable: self.only_mergeable,
        };
        let reply = cx.send(request).await?;
        let items = reply.pairs.into_iter().filter_map(|pair| {
            let (a, b) = (&pair.a?, &pair.b?);
            let similarity = from_thousandths(pair.similarity_thousandths);
            let value = DuplicatePair {
                a: a.into(),
                b: b.into(),
                similarity,
                blocked_by: pair.blocked_by,
            };
            Some(Item::new(list!(Duplicates.pairs), value, [&a.id[..], &b.id].concat()))
        });
        let output = Duplicates {
            threshold: self.threshold,
            total_nodes_scanned: reply.scanned,
            warnings: warnings([(reply.cut, "scan_cut"), (reply.awaiting_vectors > 0, "vectors_pending")]),
            pairs: Vec::new(),
        };
        Ok(Reply::with_items(output, cx.unseen(items)))
    }
}
