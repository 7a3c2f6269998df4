//! The index alone, beside Qdrant's library. Both get the year's texts with one vector each, and the same questions and filters.
//!
//! Neither embeds a question or reads a hit. Recall is the share of an engine's own exact first ten hits that its usual search has there.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use parking_lot::RwLock;
use serde_json::{Value, json};
use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::Confidence;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::Vector;
use waggle_encoder::{self as encoder, DIMENSIONS, Encoder};
use waggle_recall::index::{Document, Filter, Focus, IndexQuery, Preferences, QueryVector, TenantIndex};
use waggle_recall::rank::Tuning;
use waggle_tests::machine::{cpu_seconds, round};

use crate::large::Corpus;
use crate::large::year::{EPISODE, SESSION_EPISODES, project_of};

const QUESTIONS: u64 = 200;
const HITS: usize = 10;
const NOW: Millis = Millis(1_800_000_000_000);

struct Question {
    text: String,
    vector: encoder::Vector,
    project: String,
}

/// `python` has the package `qdrant-edge-py`. The figures are by engine, and then by scope.
pub(super) fn compare(corpus: &Corpus, episodes: u64, python: &Path) -> Result<Value> {
    let folder = tempfile::tempdir()?;
    let sessions = episodes / SESSION_EPISODES;
    let questions = questions(corpus, sessions, folder.path())?;
    let indexes = fill(corpus, sessions, folder.path())?;
    let own = json!({
        "tenant": measure(&indexes, &questions, false)?,
        "project": measure(&indexes, &questions, true)?,
    });
    drop(indexes);
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/bench-qdrant.py");
    let mut command = Command::new(python);
    let output = command
        .arg(script)
        .arg(folder.path())
        .stderr(Stdio::inherit())
        .output()?;
    ensure!(output.status.success(), "Qdrant's run has failed");
    let mut figures: Value = serde_json::from_slice(&output.stdout)?;
    figures["index"] = own;
    Ok(figures)
}

fn questions(corpus: &Corpus, sessions: u64, folder: &Path) -> Result<Vec<Question>> {
    let encoder = Encoder::embedded()?;
    let mut file = Rows::create(folder, "questions")?;
    let mut questions = Vec::new();
    for number in 0..QUESTIONS {
        let text = corpus.query(number);
        let vector = encoder.embed(&text).vector.context("a question without words")?;
        let project = format!("p{}", project_of(number % sessions, sessions));
        file.add(&project, &text, &vector.components)?;
        questions.push(Question { text, vector, project });
    }
    file.finish()?;
    Ok(questions)
}

/// An index for each project, as a node has.
fn fill(corpus: &Corpus, sessions: u64, folder: &Path) -> Result<BTreeMap<String, Arc<RwLock<TenantIndex>>>> {
    let mut file = Rows::create(folder, "texts")?;
    let mut indexes = BTreeMap::new();
    for session in 0..sessions {
        if session.is_multiple_of(5_000) {
            eprintln!("indexing session {session} of {sessions}");
        }
        let project = format!("p{}", project_of(session, sessions));
        let turns = SESSION_EPISODES * 3;
        for (position, (_, phrases)) in (0..turns).zip(EPISODE.into_iter().cycle()) {
            let number = session * turns + position;
            let (text, vector) = corpus.text(number, phrases)?;
            file.add(&project, &text, &vector.components)?;
            let index = indexes
                .entry(project.clone())
                .or_insert_with(|| Arc::new(RwLock::new(TenantIndex::new(&vector.model, DIMENSIONS))));
            let turn = Document {
                project_key: project.clone(),
                session: format!("session-{session}"),
                turn_index: Some(position as u32),
                ..document(number, text, vector)
            };
            index.write().upsert(&turn);
        }
    }
    file.finish()?;
    Ok(indexes)
}

fn document(number: u64, text: String, vector: Vector) -> Document {
    let said = Millis(NOW.0 - Millis::DAY * 365 + number as i64 * 1_000);
    Document {
        item: Item::Turn(TurnId::from_bytes(u128::from(number).to_be_bytes())),
        namespace: String::new(),
        project_key: String::new(),
        session: String::new(),
        agent_key: String::new(),
        also_sessions: Vec::new(),
        also_agent_keys: Vec::new(),
        speaker: String::new(),
        kind: None,
        confidence: Confidence::Explicit,
        tags: Vec::new(),
        label: String::new(),
        text,
        aliases: Vec::new(),
        valid_from: said,
        valid_from_stated: false,
        valid_to: None,
        observed_at: said,
        recorded_at: said,
        turn_index: None,
        from_turns: Vec::new(),
        vector: Some(vector),
        awaits_vector: false,
    }
}

fn measure(
    indexes: &BTreeMap<String, Arc<RwLock<TenantIndex>>>,
    questions: &[Question],
    in_project: bool,
) -> Result<Value> {
    let model = Encoder::embedded()?.model_id().to_owned();
    let filter = Filter::current(NOW);
    let search = |question: &Question, exact_scan_max: usize| {
        let mut scope = Vec::new();
        for (project, index) in indexes {
            if !in_project || *project == question.project {
                scope.push(Arc::clone(index));
            }
        }
        let query = IndexQuery {
            text: &question.text,
            vector: Some(QueryVector {
                components: &question.vector.components,
                scale: question.vector.scale,
            }),
            filter: &filter,
            prefer: Preferences::default(),
            now: NOW,
            limit: HITS,
            explain: false,
            tuning: &Tuning {
                exact_scan_max,
                ..Tuning::default()
            },
        };
        let answer = TenantIndex::combining(&model, DIMENSIONS, scope).search(&query, Focus::default());
        Vec::from_iter(answer.hits.into_iter().map(|hit| hit.item))
    };
    let exact = Vec::from_iter(questions.iter().map(|question| search(question, usize::MAX)));
    // As a node does in a large tenant.
    let exact_scan_max = Tuning::default().exact_scan_max / 20;
    let before = cpu_seconds(std::process::id())?;
    let found = Vec::from_iter(questions.iter().map(|question| search(question, exact_scan_max)));
    let cpu_ms = (cpu_seconds(std::process::id())? - before) * 1_000.0 / questions.len() as f64;
    let mut kept = 0;
    for (exact, found) in exact.iter().zip(&found) {
        kept += exact.iter().filter(|item| found.contains(item)).count();
    }
    let recall = kept as f64 / exact.iter().map(Vec::len).sum::<usize>() as f64;
    Ok(json!({"cpu_ms": round(cpu_ms), "recall": round(recall)}))
}

/// `NAME.jsonl` has a project and a text in each line, and `NAME.int8` their vectors. A cosine needs no scale.
struct Rows {
    lines: BufWriter<File>,
    vectors: BufWriter<File>,
}

impl Rows {
    fn create(folder: &Path, name: &str) -> Result<Self> {
        let create = |extension: &str| File::create(folder.join(name).with_extension(extension)).map(BufWriter::new);
        Ok(Self {
            lines: create("jsonl")?,
            vectors: create("int8")?,
        })
    }

    fn add(&mut self, project: &str, text: &str, components: &[i8]) -> Result<()> {
        writeln!(self.lines, "{}", json!({"project": project, "text": text}))?;
        let bytes = Vec::from_iter(components.iter().map(|component| component.cast_unsigned()));
        Ok(self.vectors.write_all(&bytes)?)
    }

    fn finish(mut self) -> Result<()> {
        self.lines.flush()?;
        Ok(self.vectors.flush()?)
    }
}
