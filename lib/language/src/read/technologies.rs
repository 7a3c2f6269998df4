//! Technologies with their other names and what they are for, and alternatives of taste. Closed lists.

use crate::read::list::WordList;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// One entry of the list.
#[derive(Debug)]
pub(crate) struct Technology {
    /// The name in comparison keys and tags.
    pub(crate) name: &'static str,
    /// What it is; the first is meant when no purpose says otherwise, but only if it is the only one.
    pub(crate) categories: Vec<&'static str>,
}

/// A line for each: name, other names, categories.
const TABLE: &str = include_str!("technologies.txt");

/// Names that are also plain words: a technology only with its capital, or as the object of a choice.
const PLAIN_WORDS: WordList = WordList::new(
    "go rest express rust swift gin phoenix remix astro bootstrap nomad aurora oracle \
     spring rabbit dynamo elastic sublime temporal linear slack apache envoy rails vim helix zed nano poetry jest mocha \
     stripe zig ruby react flask solid celery azure travis cypress puppet snowflake redshift bun java python kube \
     ember ionic flutter bicep perl lua groovy realm conda maven gradle puppeteer jasmine tomcat istio mercurial subversion \
     spanner varnish koa tornado trello asana hibernate prisma redux render vespa confluence",
);

/// Alternatives of taste: name, class.
const ALTERNATIVES: &[(&str, &str)] = &[
    ("tab", "indentation"),
    ("space", "indentation"),
    ("dark", "theme"),
    ("light", "theme"),
    ("metric", "units"),
    ("imperial", "units"),
    ("12-hour", "clock"),
    ("24-hour", "clock"),
    ("qwerty", "keyboard"),
    ("dvorak", "keyboard"),
    ("colemak", "keyboard"),
    ("monorepo", "repository-layout"),
    ("polyrepo", "repository-layout"),
    ("monolith", "architecture"),
    ("microservice", "architecture"),
    ("celsius", "temperature"),
    ("fahrenheit", "temperature"),
    ("camelcase", "naming-style"),
    ("snake_case", "naming-style"),
    ("rebase", "merge-style"),
    ("squash", "merge-style"),
    ("tea", "drink"),
    ("coffee", "drink"),
    ("mac", "operating-system"),
    ("macos", "operating-system"),
    ("linux", "operating-system"),
    ("windows", "operating-system"),
];

/// Words that name a category: as a role ("as our cache") or a purpose ("for caching").
const CATEGORY_WORDS: &[(&str, &str)] = &[
    ("database", "database"),
    ("db", "database"),
    ("datastore", "database"),
    ("cache", "cache"),
    ("caching", "cache"),
    ("queue", "message-queue"),
    ("messaging", "message-queue"),
    ("broker", "message-queue"),
    ("event", "message-queue"),
    ("eventing", "message-queue"),
    ("editor", "editor"),
    ("ide", "editor"),
    ("shell", "shell"),
    ("ci", "ci"),
    ("supplier", "supplier"),
    ("vendor", "vendor"),
    ("search", "search-engine"),
    ("monitoring", "monitoring"),
    ("hosting", "deployment-platform"),
    ("bundler", "bundler"),
    ("chat", "chat"),
    ("cloud", "cloud"),
    ("orm", "orm"),
    ("analytics", "analytics"),
    ("framework", "framework"),
    ("language", "programming-language"),
    ("runner", "test-framework"),
    ("tracker", "issue-tracker"),
    ("theme", "theme"),
    ("indentation", "indentation"),
];

fn table() -> &'static BTreeMap<String, Technology> {
    static MAP: LazyLock<BTreeMap<String, Technology>> = LazyLock::new(|| {
        let mut map = BTreeMap::new();
        for line in TABLE.lines().filter(|line| !line.starts_with('#')) {
            let mut cells = line.split('|').map(str::trim);
            let name = cells.next().unwrap_or_default();
            let aliases = cells.next().unwrap_or_default();
            let categories: Vec<&str> = cells.next().unwrap_or_default().split(", ").collect();
            for alias in aliases
                .split(',')
                .map(str::trim)
                .filter(|a| !a.is_empty())
                .chain([name])
            {
                map.insert(
                    alias.to_owned(),
                    Technology {
                        name,
                        categories: categories.clone(),
                    },
                );
            }
        }
        map
    });
    &MAP
}

/// The technology of that name: lower case, words parted by one blank.
pub(crate) fn technology(lower: &str) -> Option<&'static Technology> {
    if lower.len() > 40 { None } else { table().get(lower) }
}

/// Whether the name of a technology is also a plain word, so that its capital decides.
pub(crate) fn is_plain_word(lower: &str) -> bool {
    super::words::is_in(PLAIN_WORDS, lower)
}

/// The class of an alternative of taste, by singular.
pub(crate) fn alternative(singular: &str) -> Option<&'static str> {
    ALTERNATIVES
        .iter()
        .find(|(name, _)| *name == singular)
        .map(|(_, class)| *class)
}

/// The category that a word names, by singular.
pub(crate) fn category_of_word(singular: &str) -> Option<&'static str> {
    CATEGORY_WORDS
        .iter()
        .find(|(name, _)| *name == singular)
        .map(|(_, category)| *category)
}
