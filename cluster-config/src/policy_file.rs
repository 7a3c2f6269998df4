//! The policy file: TOML with one section per feature, and in each section optional tables per namespace pattern.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use toml::{Table, Value};
use waggle_domain::cluster::placement::repair::is_in_place;
use waggle_domain::governance::policy::{Pattern, Policies, Policy, RuleNames};
use waggle_domain::governance::projects::PROJECTS_MAX;
use waggle_domain::governance::{approval, redaction, repositories};
use waggle_domain::graph::transcript::settings;

/// The largest policy file. As a JSON string it fits in the body of an admin request.
pub const FILE_BYTES_MAX: usize = 1 << 20;
/// Of all lists but those of projects, because every call copies them.
const OTHER_TEXT_BYTES_MAX: usize = 30 << 10;
const LIST_ITEMS_MAX: usize = 64;
const LIST_ITEM_BYTES_MAX: usize = 1_024;
const TEN_YEARS: i64 = 315_360_000;
/// The sections whose removal would let more be read, stored or lost.
const PROTECTIONS: [&str; 4] = [redaction::SECTION, approval::SECTION, repositories::SECTION, "trash"];
/// Keys under this prefix apply to the whole cluster.
const SWEEP: &str = "transcripts.sweep.";

/// The values that a key accepts.
#[derive(Clone, Copy)]
pub enum Kind {
    /// An integer in a range. Zero and negative values are ignored with a warning.
    Positive { min: i64, max: i64 },
    /// Like `Positive`, but more than ten years is taken as ten years.
    Seconds,
    /// An integer from zero on.
    Count { max: i64 },
    /// A boolean, stored as 0 or 1.
    Flag,
    /// An array of strings that each pass a check.
    Texts(fn(&str) -> Result<(), String>),
}

/// A key of a section.
#[derive(Clone, Copy)]
pub struct Key {
    name: &'static str,
    kind: Kind,
}

impl Key {
    pub const fn new(name: &'static str, kind: Kind) -> Self {
        Self { name, kind }
    }
}

/// A top-level table. Its keys are stored as `section.key`.
#[derive(Clone, Copy)]
pub struct Section {
    pub name: &'static str,
    pub keys: &'static [Key],
}

const fn positive(name: &'static str, min: i64, max: i64) -> Key {
    Key::new(name, Kind::Positive { min, max })
}

/// Every section that a file may have.
pub const SECTIONS: &[Section] = &[
    Section {
        name: settings::SECTION,
        keys: &[
            Key::new("default_ttl_secs", Kind::Seconds),
            Key::new("archive_grace_secs", Kind::Seconds),
            positive("max_decompressed_bytes", settings::CAP_MIN, 32 << 20),
            Key::new("auto_extract", Kind::Flag),
            Key::new("age_when_expired", Kind::Flag),
            positive("sweep.interval_secs", 10, 86_400),
            positive("sweep.batch_rows", 1, 1_000),
            positive("sweep.batch_bytes", 1, 64 << 20),
        ],
    },
    Section {
        name: "replay",
        keys: &[Key::new("max_reflection_depth", Kind::Count { max: 8 })],
    },
    Section {
        name: "trash",
        keys: &[Key::new("days", Kind::Count { max: 3_650 })],
    },
    crate::redaction_section::SECTION,
    Section {
        name: repositories::SECTION,
        keys: &[
            Key::new("shared", Kind::Texts(repositories::check_entry)),
            Key::new("aliases", Kind::Texts(repositories::check_alias)),
            Key::new("descriptions", Kind::Texts(repositories::check_description)),
        ],
    },
    Section {
        name: "repair",
        keys: &[Key::new("paused", Kind::Flag), Key::new("in_place", Kind::Flag)],
    },
    Section {
        name: "qdrant",
        keys: &[Key::new("enabled", Kind::Flag)],
    },
    Section {
        name: approval::SECTION,
        keys: &[Key::new("hold", Kind::Flag)],
    },
];

/// Whose policy a file is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    Cluster,
    Tenant,
}

/// A valid file.
#[derive(Clone, Debug, Default)]
pub struct PolicyFile {
    pub policy: Policy,
    /// Values that were ignored or clamped.
    pub warnings: Vec<String>,
}

impl PolicyFile {
    /// Replaces what an earlier file set, except for the sections that [`Self::kept_in`] names. Other settings, such as share rules, stay.
    pub fn apply_to(&self, policy: &mut Policy) {
        let kept = self.kept_in(policy);
        let is_kept = |name: &str| {
            let section = name.split('.').next().unwrap_or_default();
            kept.contains(&section) || SECTIONS.iter().all(|known| known.name != section)
        };
        policy.settings.retain(|name, _| is_kept(name));
        policy
            .texts
            .retain(|name, _| is_kept(name) || name == repositories::SHARED);
        policy.settings.extend(self.policy.settings.clone());
        policy.texts.extend(self.policy.texts.clone());
    }

    /// The protecting sections that a policy has and this file omits. Only a file that has such a section changes it.
    pub fn kept_in(&self, policy: &Policy) -> Vec<&'static str> {
        let is_omitted = |section: &&str| policy.has_section(section) && !self.policy.has_section(section);
        PROTECTIONS.into_iter().filter(is_omitted).collect()
    }

    /// Installs the `[transcripts]` section of a server's configuration. Returns false, and changes nothing, if the policy has
    /// one from a policy file.
    pub fn apply_as_configured(&self, policy: &mut Policy) -> bool {
        // A policy file replaces every setting of the section, and so removes this one.
        const FROM_CONFIG: &str = "transcripts.from_config";
        if policy.has_section(settings::SECTION) && !policy.settings.contains_key(FROM_CONFIG) {
            return false;
        }
        policy
            .settings
            .retain(|name, _| name.split('.').next() != Some(settings::SECTION));
        policy.settings.extend(self.policy.settings.clone());
        policy.set(FROM_CONFIG, Pattern::document(), Some(1));
        true
    }
}

/// Parses a file, or returns all its problems.
pub fn parse(text: &str, owner: Owner) -> Result<PolicyFile, Vec<String>> {
    if text.len() > FILE_BYTES_MAX {
        return Err(vec![format!("the file is larger than {FILE_BYTES_MAX} bytes")]);
    }
    let document: Table =
        toml::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| vec![error.to_string()])?;
    parse_table(&document, owner)
}

/// The `[transcripts]` section of a server's configuration file, as a policy file.
pub(crate) fn transcripts_of_config(text: &str) -> Result<String, Vec<String>> {
    // The reader of the configuration reports syntax errors itself.
    let mut document: Table = toml::from_str(text).unwrap_or_default();
    document.retain(|name, _| name == settings::SECTION);
    let file = parse_table(&document, Owner::Cluster)?;
    if file.warnings.is_empty() {
        Ok(render(&file.policy))
    } else {
        Err(file.warnings)
    }
}

fn parse_table(document: &Table, owner: Owner) -> Result<PolicyFile, Vec<String>> {
    let mut parser = Parser {
        owner,
        file: PolicyFile::default(),
        problems: Vec::new(),
    };
    for (name, value) in document {
        match (SECTIONS.iter().find(|known| known.name == name.as_str()), value) {
            (Some(section), Value::Table(table)) => parser.section(section, table),
            (Some(_), _) => parser.problems.push(format!("{name} must be a table: [{name}]")),
            (None, _) => {
                let known: Vec<&str> = SECTIONS.iter().map(|known| known.name).collect();
                let problem = format!("unknown section {name:?}; the sections are {}", known.join(", "));
                parser.problems.push(problem);
            }
        }
    }
    let count = parser.file.policy.value_count();
    if count > Policy::VALUES_MAX {
        let problem = format!("the file has {count} values; the limit is {}", Policy::VALUES_MAX);
        parser.problems.push(problem);
    }
    let others = parser
        .file
        .policy
        .texts
        .iter()
        .filter(|(name, _)| !name.starts_with(repositories::SECTION));
    let bytes: usize = others
        .flat_map(|(_, values)| values.values().flatten())
        .map(String::len)
        .sum();
    if bytes > OTHER_TEXT_BYTES_MAX {
        let problem =
            format!("the lists outside [repositories] have {bytes} bytes; the limit is {OTHER_TEXT_BYTES_MAX}");
        parser.problems.push(problem);
    }
    if parser.problems.is_empty() {
        Ok(parser.file)
    } else {
        Err(parser.problems)
    }
}

struct Parser {
    owner: Owner,
    file: PolicyFile,
    problems: Vec<String>,
}

impl Parser {
    fn section(&mut self, section: &Section, table: &Table) {
        self.file.policy.set(section.name, Pattern::document(), Some(1));
        for (key, value) in table {
            match (key.as_str(), value) {
                ("namespaces", _) if section.name == repositories::SECTION => {
                    self.problems.push(format!(
                        "[{}] applies to the whole tenant, and has no namespaces",
                        section.name
                    ));
                }
                ("namespaces", Value::Table(namespaces)) => self.namespaces(section, namespaces),
                _ => self.entry(section, &Pattern::document(), key, value),
            }
        }
    }

    fn namespaces(&mut self, section: &Section, namespaces: &Table) {
        let mut seen = BTreeSet::new();
        for (text, value) in namespaces {
            let place = format!("[{}.namespaces.{text:?}]", section.name);
            match (text.parse::<Pattern>(), value) {
                (Err(why), _) => self.problems.push(format!("{place}: {why}")),
                (Ok(pattern), Value::Table(table)) => {
                    if !seen.insert(pattern.clone()) {
                        let problem = format!("{place}: the pattern appears twice; namespaces ignore case");
                        self.problems.push(problem);
                    }
                    for (key, value) in table {
                        self.entry(section, &pattern, key, value);
                    }
                }
                (Ok(_), _) => self.problems.push(format!("{place} must be a table")),
            }
        }
    }

    fn entry(&mut self, section: &Section, pattern: &Pattern, key: &str, value: &Value) {
        let place = format!("{} {}", header(section, pattern), key.escape_debug());
        let known = section.keys.iter().find(|known| known.name == key);
        let result = match (known, value) {
            (Some(known), _) => self.value(&format!("{}.{key}", section.name), known.kind, pattern, value),
            (None, Value::Table(inner)) if !inner.is_empty() => {
                for (name, value) in inner {
                    self.entry(section, pattern, &format!("{key}.{name}"), value);
                }
                Ok(None)
            }
            (None, _) => {
                let known: Vec<&str> = section.keys.iter().map(|known| known.name).collect();
                Err(format!("unknown key; the keys are {}", known.join(", ")))
            }
        };
        match result {
            Ok(None) => {}
            Ok(Some(warning)) => self.file.warnings.push(format!("{place}: {warning}")),
            Err(problem) => self.problems.push(format!("{place}: {problem}")),
        }
    }

    /// Stores one value. Returns a warning if it was not taken as written.
    fn value(&mut self, name: &str, kind: Kind, pattern: &Pattern, value: &Value) -> Result<Option<String>, String> {
        if name.starts_with(SWEEP) && (self.owner == Owner::Tenant || *pattern != Pattern::document()) {
            return Err("belongs in the [transcripts] table of the cluster's policy".to_owned());
        }
        if name.starts_with("repair.") && (self.owner == Owner::Tenant || *pattern != Pattern::document()) {
            return Err("belongs in the [repair] table of the cluster's policy".to_owned());
        }
        let integer = || value.as_integer().ok_or("must be an integer");
        let within = |min: i64, max: i64| -> Result<i64, String> {
            let number = Some(integer()?).filter(|number| (min..=max).contains(number));
            number.ok_or_else(|| format!("must be between {min} and {max}"))
        };
        let (number, warning) = match kind {
            Kind::Positive { .. } | Kind::Seconds if integer()? <= 0 => {
                return Ok(Some("is not positive, so the next level applies".to_owned()));
            }
            Kind::Seconds if integer()? > TEN_YEARS => (TEN_YEARS, Some("is limited to ten years".to_owned())),
            Kind::Seconds => (integer()?, None),
            Kind::Positive { min, max } => (within(min, max)?, None),
            Kind::Count { max } => (within(0, max)?, None),
            Kind::Flag => (i64::from(value.as_bool().ok_or("must be true or false")?), None),
            Kind::Texts(check) => {
                let values = self.file.policy.texts.entry(name.to_owned()).or_default();
                let items_max = if name.starts_with(repositories::SECTION) {
                    PROJECTS_MAX
                } else {
                    LIST_ITEMS_MAX
                };
                values.insert(pattern.clone(), strings(value, items_max, check)?);
                return Ok(None);
            }
        };
        self.file.policy.set(name, pattern.clone(), Some(number));
        Ok(warning)
    }
}

fn strings(value: &Value, items_max: usize, check: fn(&str) -> Result<(), String>) -> Result<Vec<String>, String> {
    let shape = || format!("must be an array of at most {items_max} strings of up to {LIST_ITEM_BYTES_MAX} bytes");
    let items = value.as_array().filter(|items| items.len() <= items_max);
    let mut texts = Vec::new();
    for item in items.ok_or_else(shape)? {
        let text = item.as_str().filter(|text| text.len() <= LIST_ITEM_BYTES_MAX);
        texts.push(text.ok_or_else(shape)?.to_owned());
    }
    let problems: Vec<String> = texts.iter().filter_map(|text| check(text).err()).collect();
    if problems.is_empty() {
        Ok(texts)
    } else {
        Err(problems.join("; "))
    }
}

fn header(section: &Section, pattern: &Pattern) -> String {
    if *pattern == Pattern::document() {
        format!("[{}]", section.name)
    } else {
        format!("[{}.namespaces.\"{pattern}\"]", section.name)
    }
}

fn number_text(kind: Kind, number: i64) -> String {
    match kind {
        Kind::Flag => (number != 0).to_string(),
        _ => number.to_string(),
    }
}

fn list_text(items: &[String]) -> String {
    Value::Array(items.iter().cloned().map(Value::String).collect()).to_string()
}

/// A file that [`parse`] reads back as the same settings.
pub fn render(policy: &Policy) -> String {
    let mut tables = Vec::new();
    for section in SECTIONS.iter().filter(|section| policy.has_section(section.name)) {
        let mut lines = BTreeMap::from([(Pattern::document(), Vec::new())]);
        for key in section.keys {
            let name = format!("{}.{}", section.name, key.name);
            let mut add = |pattern: &Pattern, value: String| {
                let line = format!("{} = {value}\n", key.name);
                lines.entry(pattern.clone()).or_default().push(line);
            };
            for (pattern, number) in policy.settings.get(&name).into_iter().flatten() {
                add(pattern, number_text(key.kind, *number));
            }
            for (pattern, items) in policy.texts.get(&name).into_iter().flatten() {
                add(pattern, list_text(items));
            }
        }
        for (pattern, lines) in lines {
            tables.push(format!("{}\n{}", header(section, &pattern), lines.concat()));
        }
    }
    tables.join("\n")
}

/// One setting as it applies to a namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explained {
    pub name: String,
    /// In TOML syntax.
    pub value: String,
    /// The policy and table that set it, or `default`.
    pub source: String,
}

/// Every setting for a project, with where its value comes from. A rule that restricts comes again for each other name that it covers.
pub fn explain(policies: &Policies, names: &RuleNames) -> Vec<Explained> {
    let namespace = &names.namespace;
    let mut all = Vec::new();
    for section in SECTIONS {
        for key in section.keys {
            let name = format!("{}.{}", section.name, key.name);
            let find = |owner: &str, policy: &Policy| {
                let (pattern, value) = match policy.find_number(&name, namespace) {
                    Some((pattern, number)) => (pattern, number_text(key.kind, *number)),
                    None => {
                        let (pattern, items) = policy.find_texts(&name, namespace)?;
                        (pattern, list_text(items))
                    }
                };
                Some((value, format!("{owner} {}", header(section, pattern))))
            };
            let found = find("tenant", &policies.tenant).or_else(|| find("cluster", &policies.cluster));
            let (value, source) = found.unwrap_or_else(|| {
                let default = settings::ALL.into_iter().find(|setting| setting.name == name);
                let value = match key.kind {
                    _ if section.name == "trash" => "14".to_owned(),
                    _ if name == settings::TTL.name => "0 # nothing ages".to_owned(),
                    _ if name == redaction::Action::Mask.setting() => list_text(&[redaction::CREDENTIALS.to_owned()]),
                    _ if name == "repair.in_place" => is_in_place(&policies.cluster).to_string(),
                    Kind::Texts(_) => list_text(&[]),
                    kind => number_text(kind, default.map_or(0, |setting| setting.default)),
                };
                (value, "default".to_owned())
            });
            let restricts = [redaction::SECTION, approval::SECTION].contains(&section.name);
            let mut further = Vec::new();
            for other in names.others.iter().filter(|_| restricts) {
                let find = |owner: &str, policy: &Policy| {
                    let number = policy
                        .find_number_by_name(&name, other)
                        .map(|(pattern, number)| (pattern, number_text(key.kind, *number)));
                    let list = policy
                        .find_texts_by_name(&name, other)
                        .map(|(pattern, items)| (pattern, list_text(items)));
                    number.or(list).map(|(pattern, value)| Explained {
                        name: name.clone(),
                        value,
                        source: format!("{owner} {}", header(section, pattern)),
                    })
                };
                further.extend(find("tenant", &policies.tenant).or_else(|| find("cluster", &policies.cluster)));
            }
            further.retain(|one| one.source != source);
            all.push(Explained { name, value, source });
            all.extend(further);
        }
    }
    all
}
