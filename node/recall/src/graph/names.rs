//! Suggestions for a misspelt project, agent or session.

use waggle_domain::base::owner::{end_user_prefix, person_of};
use waggle_domain::base::scope::name_key;

/// Up to three known names that are near to a given one. An end user's is never suggested.
pub fn similar_names(given: &str, known: impl Iterator<Item = String>) -> Vec<String> {
    let given_key = name_key(given);
    let typed = as_typed(&given_key);
    let mut near: Vec<(usize, String)> = known
        .filter(|name| !name.is_empty() && !name_key(name).contains(&end_user_prefix("")))
        .filter_map(|name| {
            let key = name_key(&name);
            let spelled = as_typed(&key);
            let distance = edit_distance(typed, spelled);
            let contained =
                spelled.len() >= 3 && typed.len() >= 3 && (spelled.contains(typed) || typed.contains(spelled));
            let most = (typed.chars().count().max(spelled.chars().count()) / 3).max(1);
            if key != given_key && (spelled == typed || key.rsplit('/').next() == Some(typed)) {
                return Some((0, name));
            }
            (distance > 0 && (distance <= most || contained)).then_some((distance, name))
        })
        .collect();
    near.sort();
    near.truncate(3);
    near.into_iter().map(|(_, name)| name).collect()
}

/// An unlisted name has become a personal project below its owner's, whose prefix nobody has typed.
fn as_typed(key: &str) -> &str {
    person_of(key).and(key.splitn(3, '/').nth(2)).unwrap_or(key)
}

/// Levenshtein distance in characters, of at most the first 64 of each.
fn edit_distance(a: &str, b: &str) -> usize {
    let start = |text: &str| text.chars().take(64).collect::<String>();
    strsim::levenshtein(&start(a), &start(b))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_names_are_found_by_spelling_and_containment() {
        let known = || {
            ["payments", "payment-api", "waggle", "x"]
                .into_iter()
                .map(str::to_owned)
        };
        assert_eq!(similar_names("paymnts", known()), ["payments"]);
        assert_eq!(similar_names("wagle", known()), ["waggle"]);
        assert_eq!(similar_names("payment", known()), ["payments", "payment-api"]);
        assert!(similar_names("zebra", known()).is_empty());
    }

    #[test]
    fn an_unlisted_name_is_compared_as_it_was_typed() {
        let own = ".personal/0123456789abcdef0123";
        let known = || ["sales".to_owned(), own.to_owned(), format!("{own}/garden")].into_iter();
        assert_eq!(similar_names(&format!("{own}/sale"), known()), ["sales"]);
        assert_eq!(
            similar_names(&format!("{own}/gardn"), known()),
            [format!("{own}/garden")]
        );
    }
}
