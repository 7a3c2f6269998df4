//! A page's front matter: YAML, or Hugo's TOML. None of it is the page's text.

use std::collections::BTreeMap;

use waggle_domain::base::time::Millis;

use super::page::Syntax;
use crate::vault::body::{Body, Layout, one_line};
use crate::vault::freeform_fields::{add_own_dates, written_date};
use crate::vault::new_memory::store_of;
use crate::vault::note::{Note, Said, parse_time, split};
use crate::vault::plan::StoreMemory;
use crate::vault::yaml::{self, Yaml};

/// The keys under which site generators and note editors keep a page's last change.
const CHANGE_KEYS: [&str; 10] = [
    "last_updated",
    "last_update",
    "last_modified",
    "last_modified_at",
    "lastmod",
    "lastUpdated",
    "modified",
    "updated",
    "updated_at",
    "date",
];
const DATE_FORMATS: [&str; 3] = ["%Y/%m/%d", "%B %d, %Y", "%d %B %Y"];
const TAGS_MAX: usize = 64;
const TAG_BYTES_MAX: usize = 64;
const STATUS_BYTES_MAX: usize = 200;

pub(super) struct Front {
    note: Note,
}

impl Front {
    /// The front matter of a text with line feeds, and the rest.
    pub(super) fn split<'a>(path: &str, text: &'a str, syntax: Syntax) -> (Self, &'a str) {
        let parsed = Some(text).filter(|_| syntax != Syntax::Plain).and_then(parse);
        let (mut front, body) = parsed.unwrap_or((Yaml::Null, text));
        // Editors and generators write `Draft`, `Status` or `Title` too.
        if let Yaml::Map(entries) = &mut front {
            for (key, value) in entries.clone() {
                entries.entry(key.to_lowercase()).or_insert(value);
            }
        }
        let note = Note {
            path: crate::vault::document_path(path).unwrap_or_else(|| path.to_owned()),
            front,
            layout: Layout::Freeform,
            body: Body {
                content: Some(body.to_owned()),
                ..Body::default()
            },
            is_document: true,
        };
        (Self { note }, body)
    }

    fn text(&self, key: &str) -> Option<&str> {
        self.note.text(key).map(str::trim).filter(|text| !text.is_empty())
    }

    fn says(&self, key: &str, words: &[&str]) -> bool {
        // Obsidian writes a property as a list once it has been given that type.
        let listed = self.note.records(key).first().and_then(Yaml::text);
        let value = self.text(key).or(listed).unwrap_or_default();
        words.iter().any(|word| word.eq_ignore_ascii_case(value))
    }

    pub(super) fn title(&self) -> &str {
        self.text("title").unwrap_or_default()
    }

    /// The paragraphs of a Word or OpenDocument file that a converter takes for properties because of their styles.
    pub(super) fn title_block(&self) -> Vec<&str> {
        let mut all = Vec::new();
        for key in ["subtitle", "author", "date", "abstract"] {
            all.extend(self.text(key));
            all.extend(self.note.records(key).iter().filter_map(Yaml::text));
        }
        all
    }

    pub(super) fn is_draft(&self) -> bool {
        self.says("draft", &["true", "yes"])
            || self.says("published", &["false", "no"])
            || self.says("status", &["draft"])
    }

    /// In the page's own words, which its reader judges.
    pub(super) fn status(&self) -> Option<String> {
        let successor = self.text("superseded_by").or_else(|| self.text("superseded-by"));
        let status = if self.says("deprecated", &["true", "yes"]) {
            "deprecated".to_owned()
        } else if let Some(successor) = successor {
            format!("superseded by {successor}")
        } else {
            let listed = self.note.records("status").first().and_then(Yaml::text);
            self.text("status").or(listed)?.to_owned()
        };
        let mut status = one_line(&status);
        status.truncate(status.floor_char_boundary(STATUS_BYTES_MAX));
        Some(status)
    }

    /// The address of its original. A site generator's `url` is mostly a path, which is no address.
    pub(super) fn url(&self, warnings: &mut Vec<String>) -> String {
        for key in ["source_url", "canonical_url", "url"] {
            match self
                .text(key)
                .filter(|given| given.contains(':'))
                .map(super::web_address)
            {
                Some(Ok(url)) => return url,
                Some(Err(why)) => warnings.push(format!("its {key} {why}, so it is no link")),
                None => {}
            }
        }
        String::new()
    }

    /// Hugo's aliases are addresses, and no names.
    pub(super) fn aliases(&self) -> Vec<&str> {
        let listed = self.note.records("aliases").iter().filter_map(Yaml::text);
        let all = listed.chain(self.text("aliases")).chain(self.text("alias"));
        all.filter(|alias| !alias.is_empty() && !alias.starts_with('/'))
            .collect()
    }

    pub(super) fn last_change(&self) -> Option<Millis> {
        for key in CHANGE_KEYS {
            let value = self.note.front.get(key);
            // Docusaurus has the date beside an author.
            let text = value.and_then(|value| value.text().or_else(|| value.text_of("date")));
            if let Some(date) = text.and_then(parse_date) {
                return Some(date);
            }
        }
        written_date(&self.note)
    }

    /// The type, tags, scope and validity of its sections, as a note's front matter gives them.
    pub(super) fn fields(&self, now: Millis, warnings: &mut Vec<String>) -> Result<StoreMemory, String> {
        let mut note = self.note.clone();
        if let Yaml::Map(entries) = &mut note.front {
            // These are a site's own, and may have any form.
            for key in ["tags", "project", "created_at"] {
                entries.remove(key);
            }
        }
        let mut fields = store_of(&note, None).map_err(|(bad, _)| format!("{} {}", bad.field, bad.why))?;
        add_own_dates(&self.note, &mut fields, now);
        if let Said::Value(tags) = self.note.tags() {
            let usable = tags
                .iter()
                .filter(|tag| tag.len() <= TAG_BYTES_MAX && !tag.contains('\0'));
            fields.tags = usable.take(TAGS_MAX).cloned().collect();
            if fields.tags.len() < tags.len() {
                let left = tags.len() - fields.tags.len();
                warnings.push(format!(
                    "{left} of its tags were left out; a page has at most {TAGS_MAX}, each of at most {TAG_BYTES_MAX} bytes"
                ));
            }
        }
        Ok(fields)
    }
}

/// `None` if the text has no front matter. A document may start with a horizontal rule.
fn parse(text: &str) -> Option<(Yaml, &str)> {
    let first_line = text[..text.len() - text.trim_start().len()]
        .rfind('\n')
        .map_or(0, |end| end + 1);
    let text = &text[first_line..];
    if let Some(rest) = text.strip_prefix("+++\n") {
        let (front, body) = rest.split_once("\n+++")?;
        return Some((by_lines(front, '=')?, body));
    }
    let (front, body) = split(text);
    if body.len() == text.len() {
        return None;
    }
    // A mistake in the YAML must not publish a draft, or the settings.
    let parsed = yaml::parse(front).ok().or_else(|| by_lines(front, ':'))?;
    Some((parsed, body))
}

/// Reads the keys that have their value on their own line. `None` unless the first line is one.
fn by_lines(front: &str, separator: char) -> Option<Yaml> {
    let is_key = |key: &str| !key.is_empty() && key.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c));
    let unquoted = |text: &str| Yaml::Scalar(text.trim().trim_matches(['"', '\'']).to_owned());
    let mut entries = BTreeMap::new();
    for line in front
        .lines()
        .filter(|line| !line.trim().is_empty() && !line.starts_with('#'))
    {
        // The keys below a table's header are not the page's.
        if line.starts_with('[') && separator == '=' {
            break;
        }
        let Some((key, value)) = line.split_once(separator).filter(|(key, _)| is_key(key.trim_end())) else {
            if entries.is_empty() {
                return None;
            }
            continue;
        };
        let value = value.split(" #").next().unwrap_or_default().trim();
        let value = match value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            Some(items) => Yaml::List(items.split(',').map(unquoted).collect()),
            None => unquoted(value),
        };
        entries.insert(key.trim_end().to_owned(), value);
    }
    Some(Yaml::Map(entries))
}

fn parse_date(text: &str) -> Option<Millis> {
    let text = text.trim();
    let in_words = || {
        let date = DATE_FORMATS
            .iter()
            .find_map(|format| jiff::civil::Date::strptime(format, text).ok())?;
        parse_time(&date.to_string())
    };
    // Jekyll writes a space before the offset.
    let day = || parse_time(text.get(.."2000-01-01".len())?);
    parse_time(text).or_else(day).or_else(in_words)
}
