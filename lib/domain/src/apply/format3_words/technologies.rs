//! The names of technologies.

use super::list::WordList;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Names that are also plain words: a technology only with its capital, or as the object of a choice.
const PLAIN_WORDS: WordList = WordList::new(
    "go rest express rust swift gin phoenix remix astro bootstrap nomad aurora oracle \
     spring rabbit dynamo elastic sublime temporal linear slack apache envoy rails vim helix zed nano poetry jest mocha \
     stripe zig ruby react flask solid celery azure travis cypress puppet snowflake redshift bun java python kube \
     ember ionic flutter bicep perl lua groovy realm conda maven gradle puppeteer jasmine tomcat istio mercurial subversion \
     spanner varnish koa tornado trello asana hibernate prisma redux render vespa confluence",
);

/// Whether the name of a technology is also a plain word, so that its capital decides.
pub(super) fn is_plain_word(lower: &str) -> bool {
    super::words::is_in(PLAIN_WORDS, lower)
}

/// The main name of a technology. Each line of the table has that name, then the others.
pub(super) fn technology(lower: &str) -> Option<&'static str> {
    static NAMES: LazyLock<BTreeMap<&str, &str>> = LazyLock::new(|| {
        let mut names = BTreeMap::new();
        for line in include_str!("technologies.txt").lines() {
            let main = line.split(',').next().unwrap_or_default();
            names.extend(line.split(',').map(|name| (name, main)));
        }
        names
    });
    NAMES.get(lower).copied().filter(|_| lower.len() <= 40)
}
