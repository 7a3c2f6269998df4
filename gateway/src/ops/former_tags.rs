//! Up to release 0.3.0, some tags chose a memory's category. They are plain tags now, and a program that still sends one is told.

use waggle_domain::base::kind::Kind;
use waggle_domain::graph::attributes::Category;
use waggle_proto::wire;

const RULE: &str =
    "plain_tag: the tags 'constraint' and 'requirement' do not make a rule; for one, store it with node_type 'rule'";
const TRAP: &str = "plain_tag: the tag 'trap' does not make a trap; for one, store it with node_type 'trap'";
const TODO: &str =
    "plain_tag: the tag 'todo' does not mark unfinished work; for that, store it with node_type 'question'";

/// The categories that the tags of a write would have chosen.
pub(crate) struct FormerTags(Vec<Category>);

impl FormerTags {
    pub(crate) fn among(tags: &[String]) -> Self {
        Self(tags.iter().filter_map(|tag| Category::from_tag(tag.trim())).collect())
    }

    /// One for each category that the stored memory lacks. A caller who sends a rule's own tags back gets none.
    pub(crate) fn warnings(&self, stored: &wire::Memory) -> Vec<&'static str> {
        let attributes = crate::model::attributes(stored);
        let lacks = |category| self.0.contains(&category) && !attributes.is(category);
        let is_question = stored.kind == u32::from(Kind::Question.number());
        crate::model::warnings([
            (lacks(Category::Rule), RULE),
            (lacks(Category::Trap), TRAP),
            (lacks(Category::Todo) && !is_question, TODO),
        ])
    }
}
