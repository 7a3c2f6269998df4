//! The `[embedding]` section: which model makes the vectors, and which languages are stemmed.

use std::path::PathBuf;
use std::time::Duration;

use super::reader::Reader;
use crate::keys::Role;
use crate::problem::Problems;
use crate::raw::{Raw, Value};

/// The value of `embedding.model` that names the model inside the binary.
pub(crate) const BUILTIN: &str = "builtin";

/// The languages that can be stemmed. English always is.
#[rustfmt::skip]
pub const LANGUAGES: [&str; 18] = [
    "arabic", "danish", "dutch", "english", "finnish", "french", "german", "greek", "hungarian", "italian", "norwegian",
    "portuguese", "romanian", "russian", "spanish", "swedish", "tamil", "turkish",
];

/// Stemmed by default with another model: their scripts identify them, so English text is unaffected.
const BY_SCRIPT: [&str; 4] = ["arabic", "greek", "russian", "tamil"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EmbeddingConfig {
    /// Empty unless a model is configured.
    pub model: String,
    pub models_dir: Option<PathBuf>,
    /// Empty unless an endpoint computes the vectors.
    pub url: String,
    pub api_key_file: Option<PathBuf>,
    pub timeout: Duration,
    pub query_prefix: String,
    pub passage_prefix: String,
    pub min_similarity_percent: Option<u8>,
    /// Each is one of [`LANGUAGES`].
    pub languages: Vec<String>,
}

impl EmbeddingConfig {
    /// Reads this section alone.
    pub fn check(raw: &Raw) -> Result<Self, Problems> {
        let mut reader = Reader::new(raw, Role::Node);
        let config = read(&mut reader);
        if reader.problems.is_empty() {
            Ok(config)
        } else {
            Err(Problems(reader.problems))
        }
    }

    pub fn is_builtin(&self) -> bool {
        self.url.is_empty() && (self.model.is_empty() || self.model == BUILTIN)
    }
}

impl Default for EmbeddingConfig {
    fn default() -> Self {
        read(&mut Reader::new(&Raw::default(), Role::Node))
    }
}

pub(super) fn read(reader: &mut Reader<'_>) -> EmbeddingConfig {
    let mut config = EmbeddingConfig {
        model: reader.text("embedding.model"),
        models_dir: reader.optional_path("embedding.models_dir"),
        url: reader.text("embedding.url"),
        api_key_file: reader.optional_path("embedding.api_key_file"),
        timeout: reader.time("embedding.timeout"),
        query_prefix: reader.text("embedding.query_prefix"),
        passage_prefix: reader.text("embedding.passage_prefix"),
        min_similarity_percent: match reader.value("embedding.min_similarity_percent") {
            Some(Value::Number(percent)) => u8::try_from(percent).ok(),
            _ => None,
        },
        languages: reader.list("embedding.languages"),
    };
    if !config.url.is_empty() {
        if !config.url.starts_with("http://") && !config.url.starts_with("https://") {
            let what = "embedding.url is not an HTTP or HTTPS URL".to_owned();
            reader.conflict("embedding.url", what, "write it as https://host/v1");
        }
        if config.model.is_empty() {
            let what = "embedding.url is set without embedding.model".to_owned();
            reader.conflict("embedding.url", what, "set embedding.model to the endpoint's model");
        }
    }
    for language in &config.languages {
        if !LANGUAGES.contains(&language.as_str()) {
            let what = format!(
                "embedding.languages: there is no stemmer for '{}'",
                language.escape_debug()
            );
            reader.conflict(
                "embedding.languages",
                what,
                &format!("choose from {}", LANGUAGES.join(", ")),
            );
        }
    }
    if config.languages.is_empty() && !config.is_builtin() {
        config.languages = BY_SCRIPT.map(str::to_owned).to_vec();
    }
    config
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn check(section: &str) -> Result<EmbeddingConfig, Problems> {
        EmbeddingConfig::check(&Raw::parse(&format!("[embedding]\n{section}"), Path::new("node.toml")))
    }

    #[test]
    fn only_another_model_turns_stemmers_on_by_default() {
        assert!(EmbeddingConfig::default().languages.is_empty());
        assert!(check("model = 'builtin'").unwrap().languages.is_empty());
        assert_eq!(check("model = 'other'").unwrap().languages, BY_SCRIPT);
    }

    #[test]
    fn mistakes_are_named() {
        for (section, expected) in [
            ("languages = ['klingon']", "no stemmer for 'klingon'"),
            ("url = 'http://127.0.0.1/v1'", "without embedding.model"),
            ("url = 'host/v1'\nmodel = 'm'", "not an HTTP or HTTPS URL"),
        ] {
            let message = check(section).unwrap_err().to_string();
            assert!(message.contains(expected), "{message}");
        }
    }
}
