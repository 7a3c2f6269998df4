//! Who uses a tenant's memory, and which memories help.

use std::collections::BTreeMap;

use waggle_domain::base::time::Millis;
use wire::usage_reply::Readers;

use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct GetUsage {
    /// Days in UTC, including today
    days: Int<1, 90, 14>,
}

output! {
    pub(super) struct UsageReport {
        days: Vec<DailyUsage>,
        memories: Vec<RecalledMemory>,
        /// How often a memory or an exchange was shown. Repeats to one reader within five seconds count once.
        recalled: u64,
        recalled_from_colleagues: u64,
        /// The period has more than 300,000 audit events or 50,000 recalled memories.
        truncated: bool,
    }

    pub(super) struct DailyUsage {
        day: String,
        person: PersonName,
        recalls: u64,
        /// Memories and turns.
        writes: u64,
    }

    pub(super) struct RecalledMemory {
        id: String,
        content: String,
        project?: String,
        person: PersonName,
        recalls: u64,
        by_colleagues: u64,
    }
}

impl Operation for GetUsage {
    type Output = UsageReport;
    const TITLE: &str = "Usage by person";
    const DESCRIPTION: &str = "Recalls and writes per person and day, and the most recalled memories.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let since = cx.now.day().plus((1 - i64::from(self.days.0)) * Millis::DAY).0;
        let found = cx.send(wire::UsageRequest { context: None, since }).await?;
        let authors: Vec<&String> = (found.days.iter().map(|day| &day.author))
            .chain(found.writers.iter().map(|one| &one.writer))
            .collect();
        let names = cx.names(authors).await;
        let person = |author: &String| {
            names.person(author).unwrap_or_else(|| PersonName {
                id: author.clone(),
                name: author.clone(),
            })
        };
        let total = |readers: &Readers| readers.counts.values().sum::<u64>();
        let by_colleagues = |readers: &Readers| {
            let writer = person(&readers.writer);
            readers
                .counts
                .iter()
                .filter(|(reader, _)| person(reader).id != writer.id)
                .map(|(_, count)| count)
                .sum::<u64>()
        };
        let mut days: BTreeMap<(i64, String), DailyUsage> = BTreeMap::new();
        for row in &found.days {
            let (person, day) = (
                person(&row.author),
                time(row.day).split('T').next().unwrap_or_default().to_owned(),
            );
            let sum = days.entry((row.day, person.id.clone())).or_insert(DailyUsage {
                day,
                person,
                recalls: 0,
                writes: 0,
            });
            sum.recalls += row.recalls;
            sum.writes += row.writes;
        }
        let memories = found.memories.iter().filter_map(|memory| {
            let readers = memory.readers.as_ref()?;
            Some(RecalledMemory {
                id: id(&memory.id),
                content: crate::response::shorten(&memory.content, BRIEF_CONTENT_BYTES).0,
                project: memory.project.clone(),
                person: person(&readers.writer),
                recalls: total(readers),
                by_colleagues: by_colleagues(readers),
            })
        });
        Ok(Reply::from(UsageReport {
            days: days.into_values().collect(),
            memories: memories.collect(),
            recalled: found.writers.iter().map(total).sum(),
            recalled_from_colleagues: found.writers.iter().map(by_colleagues).sum(),
            truncated: found.truncated,
        }))
    }
}
