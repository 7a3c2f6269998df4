//! Stems in languages other than English. A word's language is not guessed: it gets the stem of every enabled language
//! of its script, in documents and queries alike.

use std::sync::OnceLock;

use rust_stemmers::{Algorithm, Stemmer};

/// One set per process, because an index and its queries must be analysed alike.
static ENABLED: OnceLock<Stemmers> = OnceLock::new();

#[derive(Clone, Copy, PartialEq, Eq)]
enum Script {
    Latin,
    Greek,
    Cyrillic,
    Arabic,
    Tamil,
}

const ALGORITHMS: [(&str, Algorithm, Script); 17] = [
    ("arabic", Algorithm::Arabic, Script::Arabic),
    ("danish", Algorithm::Danish, Script::Latin),
    ("dutch", Algorithm::Dutch, Script::Latin),
    ("finnish", Algorithm::Finnish, Script::Latin),
    ("french", Algorithm::French, Script::Latin),
    ("german", Algorithm::German, Script::Latin),
    ("greek", Algorithm::Greek, Script::Greek),
    ("hungarian", Algorithm::Hungarian, Script::Latin),
    ("italian", Algorithm::Italian, Script::Latin),
    ("norwegian", Algorithm::Norwegian, Script::Latin),
    ("portuguese", Algorithm::Portuguese, Script::Latin),
    ("romanian", Algorithm::Romanian, Script::Latin),
    ("russian", Algorithm::Russian, Script::Cyrillic),
    ("spanish", Algorithm::Spanish, Script::Latin),
    ("swedish", Algorithm::Swedish, Script::Latin),
    ("tamil", Algorithm::Tamil, Script::Tamil),
    ("turkish", Algorithm::Turkish, Script::Latin),
];

/// Shorter stems relate words that have nothing in common.
const STEM_CHARS_MIN: usize = 2;

/// Enables the stemmers of these languages for the process. Call it before any index is built; only the first call
/// that names a language has an effect.
pub fn enable_languages(languages: &[String]) {
    if !languages.is_empty() {
        ENABLED.get_or_init(|| Stemmers::new(languages));
    }
}

pub(super) fn enabled() -> Option<&'static Stemmers> {
    ENABLED.get()
}

pub(super) struct Stemmers(Vec<(Script, Stemmer)>);

impl Stemmers {
    fn new(languages: &[String]) -> Self {
        let chosen = ALGORITHMS
            .into_iter()
            .filter(|(name, ..)| languages.iter().any(|language| language.as_str() == *name));
        Self(
            chosen
                .map(|(_, algorithm, script)| (script, Stemmer::create(algorithm)))
                .collect(),
        )
    }

    /// The stems of a lower-case word that differ from it; may repeat.
    pub(super) fn stems(&self, word: &str) -> Vec<String> {
        let script = word.chars().next().and_then(script_of);
        self.0
            .iter()
            .filter(|(own, _)| Some(*own) == script && word.chars().all(|c| script_of(c) == script))
            .map(|(_, stemmer)| stemmer.stem(word).into_owned())
            .filter(|stem| stem != word && stem.chars().count() >= STEM_CHARS_MIN)
            .collect()
    }
}

fn script_of(c: char) -> Option<Script> {
    Some(match c {
        'a'..='z' | '\u{df}'..='\u{24f}' => Script::Latin,
        '\u{370}'..='\u{3ff}' => Script::Greek,
        '\u{400}'..='\u{4ff}' => Script::Cyrillic,
        '\u{600}'..='\u{6ff}' => Script::Arabic,
        '\u{b80}'..='\u{bff}' => Script::Tamil,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use waggle_config::checked::embedding::LANGUAGES;

    use super::*;

    #[test]
    fn every_configurable_language_but_english_has_a_stemmer() {
        let all = LANGUAGES.map(str::to_owned);
        assert_eq!(Stemmers::new(&all).0.len(), LANGUAGES.len() - 1);
    }

    #[test]
    fn inflected_forms_share_a_stem() {
        for (language, one, other) in [
            ("russian", "пароль", "пароли"),
            ("german", "kunde", "kunden"),
            ("spanish", "canción", "canciones"),
            ("swedish", "bilar", "bilen"),
        ] {
            let stemmers = Stemmers::new(&[language.to_owned()]);
            assert_eq!(stemmers.stems(one).len(), 1, "{one}");
            assert_eq!(stemmers.stems(one), stemmers.stems(other));
        }
    }

    #[test]
    fn a_stemmer_leaves_other_scripts_alone() {
        let stemmers = Stemmers::new(&["russian".to_owned(), "greek".to_owned()]);
        assert!(stemmers.stems("passwords").is_empty());
        assert!(stemmers.stems("").is_empty());
    }
}
