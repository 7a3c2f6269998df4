//! After any history of edits, renames, imports and corrections, the current sections are the folder's text, with each correction
//! whose section the file has not changed since.

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::graph::memory::Memory;

use super::shard::Shard;

#[derive(Clone, Debug)]
enum Change {
    /// With this many sentences.
    Insert(usize),
    Reword,
    Append,
    Cut,
    MoveUp,
    Retitle,
    SwapHeadings,
    /// A heading goes to the other file, with all that is under it.
    Transfer,
    Rename,
    /// The file leaves the folder, or returns.
    Toggle,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Correction {
    Delete,
    Erase,
    Edit,
    Replace,
    Retire,
    Pin,
}

#[derive(Clone, Debug)]
enum Step {
    /// Of a file, a heading in it, and a paragraph under that.
    Change(Change, [Index; 3]),
    Correct(Correction, Index),
    Import,
}

fn step() -> impl Strategy<Value = Step> {
    use Change::{Append, Cut, Insert, MoveUp, Rename, Retitle, Reword, SwapHeadings, Toggle, Transfer};
    use Correction::{Delete, Edit, Erase, Pin, Replace, Retire};
    let others = vec![
        Reword,
        Append,
        Cut,
        MoveUp,
        Retitle,
        SwapHeadings,
        Rename,
        Toggle,
        Transfer,
    ];
    let change = prop_oneof![1 => (1..7_usize).prop_map(Insert), 3 => prop::sample::select(others)];
    let correction = prop::sample::select(vec![Delete, Erase, Edit, Replace, Retire, Pin]);
    prop_oneof![
        4 => (change, any::<[Index; 3]>()).prop_map(|(change, place)| Step::Change(change, place)),
        2 => (correction, any::<Index>()).prop_map(|(correction, section)| Step::Correct(correction, section)),
        2 => Just(Step::Import),
    ]
}

#[derive(Clone, Debug)]
struct File {
    path: String,
    is_present: bool,
    /// The headings with their paragraphs, of which each has at least one.
    parts: Vec<(String, Vec<String>)>,
}

impl File {
    fn text(&self) -> String {
        let part =
            |(heading, paragraphs): &(String, Vec<String>)| format!("# {heading}\n\n{}\n\n", paragraphs.join("\n\n"));
        self.parts.iter().map(part).collect()
    }

    fn has_in_a_row(&self, wanted: &[String]) -> bool {
        let mut runs = self.parts.iter().flat_map(|(_, all)| all.windows(wanted.len()));
        runs.any(|run| run == wanted)
    }
}

struct Made {
    correction: Correction,
    /// What the section had from its file.
    paragraphs: Vec<String>,
    file: usize,
    text: String,
}

struct World {
    shard: Shard,
    files: Vec<File>,
    /// The folder at the last import.
    imported: Vec<File>,
    holding: Vec<Made>,
    numbers: std::ops::RangeFrom<u32>,
}

fn paragraphs_of(memory: &Memory) -> Vec<String> {
    let (_, text) = memory.content.split_once('\n').unwrap_or(("", &memory.content));
    text.split("\n\n").map(str::to_owned).collect()
}

impl World {
    fn new(source: &str) -> Self {
        let mut world = Self {
            shard: Shard::new(source),
            files: Vec::new(),
            imported: Vec::new(),
            holding: Vec::new(),
            numbers: 0..,
        };
        for path in ["hr/leave.md", "travel.md"] {
            let mut parts = Vec::new();
            for lengths in [&[1][..], &[4, 1, 6, 5], &[2, 2]] {
                let paragraphs = lengths.iter().map(|sentences| world.paragraph(*sentences)).collect();
                parts.push((world.word(), paragraphs));
            }
            world.files.push(File {
                path: path.to_owned(),
                is_present: true,
                parts,
            });
        }
        world.import();
        world
    }

    fn word(&mut self) -> String {
        format!("word{}", self.numbers.next().unwrap())
    }

    /// A section has room for eight such sentences.
    fn paragraph(&mut self, sentences: usize) -> String {
        let filler =
            "is one of the things that everybody should know about the way in which we work, and about its reasons";
        Vec::from_iter((0..sentences).map(|_| format!("That {} {filler}.", self.word()))).join(" ")
    }

    fn change(&mut self, change: &Change, [file, part, paragraph]: &[Index; 3]) {
        let number = file.index(self.files.len());
        let mut file = self.files[number].clone();
        let part = part.index(file.parts.len());
        let may_transfer = self.shard.source.is_named() && file.parts.len() > 1 && self.is_all_present();
        let (heading, paragraphs) = &mut file.parts[part];
        let at = paragraph.index(paragraphs.len());
        match change {
            Change::Insert(sentences) => {
                paragraphs.insert(paragraph.index(paragraphs.len() + 1), self.paragraph(*sentences))
            }
            Change::Reword => paragraphs[at] = paragraphs[at].replacen("That", &format!("That {}", self.word()), 1),
            Change::Append if paragraphs[at].len() < 800 => paragraphs[at] += &format!(" {}", self.paragraph(1)),
            Change::Cut if paragraphs.len() > 1 => drop(paragraphs.remove(at)),
            Change::MoveUp => paragraphs[..=at].rotate_right(1),
            Change::Retitle => *heading = self.word(),
            Change::SwapHeadings => file.parts.swap(0, part),
            Change::Transfer if may_transfer => {
                let moved = self.files[number].parts.remove(part);
                self.files[1 - number].parts.insert(0, moved);
                // Before its new file can leave the folder, which would end its corrections.
                return self.import();
            }
            Change::Rename if self.shard.source.is_named() => file.path = format!("{}.md", self.word()),
            Change::Toggle if self.shard.source.is_named() => file.is_present ^= true,
            _ => {}
        }
        let is_kept = |made: &Made| made.file != number || file.has_in_a_row(&made.paragraphs);
        if self
            .holding
            .iter()
            .all(|made| self.may_overrule(made.correction) || is_kept(made))
        {
            self.files[number] = file;
        }
    }

    fn is_all_present(&self) -> bool {
        self.files.iter().all(|file| file.is_present)
    }

    /// `imports` has the cases in which a file changes a section and does not win.
    fn may_overrule(&self, correction: Correction) -> bool {
        self.shard.source.is_named() && !matches!(correction, Correction::Erase | Correction::Delete)
    }

    fn correct(&mut self, correction: Correction, section: Index) {
        let mut plain = Vec::new();
        for memory in self.shard.current() {
            let paragraphs = paragraphs_of(&memory);
            let file = self.imported.iter().position(|file| file.has_in_a_row(&paragraphs));
            let is_pinned = memory.attributes.placement() == Placement::Pinned;
            plain.extend(file.filter(|_| !is_pinned).map(|file| (memory, paragraphs, file)));
        }
        if plain.is_empty() {
            return;
        }
        let (memory, paragraphs, file) = plain.swap_remove(section.index(plain.len()));
        if !self.may_overrule(correction) && !self.files[file].has_in_a_row(&paragraphs) {
            return;
        }
        let text = format!("The correction {} holds", self.word());
        match correction {
            Correction::Delete => self.shard.delete(&memory),
            Correction::Erase => self.shard.erase(&memory),
            Correction::Edit => self.shard.edit(&memory, &text),
            Correction::Replace => self.shard.replace(&memory, &text),
            Correction::Retire => self.shard.retire(&memory),
            Correction::Pin => self.shard.pin(&memory),
        }
        self.holding.push(Made {
            correction,
            paragraphs,
            file,
            text,
        });
    }

    fn import(&mut self) {
        let present = self.files.iter().filter(|file| file.is_present);
        let texts = Vec::from_iter(present.map(|file| (file.path.clone(), file.text())));
        let files = Vec::from_iter(texts.iter().map(|(path, text)| (path.as_str(), text.as_str())));
        self.shard.import(&files);
        self.imported.clone_from(&self.files);
        self.holding.retain_mut(|made| {
            if self.files[1 - made.file].has_in_a_row(&made.paragraphs) {
                made.file = 1 - made.file;
            }
            let file = &self.files[made.file];
            !file.is_present || file.has_in_a_row(&made.paragraphs)
        });
        self.check();

        let count = self.shard.count;
        self.shard.import(&files);
        assert_eq!(self.shard.count, count, "an unchanged folder was written again");
    }

    fn check(&self) {
        let current = self.shard.current();
        let mut sections = 0;
        for file in self.files.iter().filter(|file| file.is_present) {
            let is_own = |memory: &&Memory| memory.attributes.document() == Some(&file.path);
            let own = Vec::from_iter(current.iter().filter(is_own));
            sections += own.len();
            let found = Vec::from_iter(own.into_iter().flat_map(paragraphs_of));
            assert_eq!(found, self.expected(file), "{}", file.path);
        }
        let documents = current.iter().filter(|memory| memory.attributes.is_document());
        assert_eq!(documents.count(), sections, "a missing file has sections");

        for made in self.holding.iter().filter(|made| self.files[made.file].is_present) {
            match made.correction {
                Correction::Replace => drop(self.shard.with(&made.text)),
                Correction::Pin => {
                    let section = self.shard.with(&made.paragraphs[0]);
                    assert_eq!(section.attributes.placement(), Placement::Pinned);
                }
                _ => {}
            }
        }
    }

    fn expected(&self, file: &File) -> Vec<String> {
        let mut all = Vec::new();
        for paragraph in file.parts.iter().flat_map(|(_, paragraphs)| paragraphs) {
            match self.holding.iter().find(|made| made.paragraphs.contains(paragraph)) {
                Some(made) if made.correction == Correction::Edit && made.paragraphs[0] == *paragraph => {
                    all.push(made.text.clone());
                }
                Some(made) if made.correction != Correction::Pin => {}
                _ => all.push(paragraph.clone()),
            }
        }
        all
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, rng_seed: RngSeed::Fixed(8), ..ProptestConfig::default() })]

    #[test]
    fn the_sections_are_the_folders_text_with_its_corrections(
        source in prop::sample::select(vec!["wiki", "wiki", ""]),
        steps in prop::collection::vec(step(), 1..30),
    ) {
        let mut world = World::new(source);
        for step in &steps {
            match step {
                Step::Change(change, place) => world.change(change, place),
                Step::Correct(correction, section) => world.correct(*correction, *section),
                Step::Import => world.import(),
            }
        }
        world.import();
    }

    #[test]
    fn one_changed_paragraph_writes_at_most_three_sections(
        changes in prop::collection::vec((0..9_usize, any::<[Index; 3]>()), 1..12),
    ) {
        let mut world = World::new("wiki");
        for (kind, place) in &changes {
            let change = match kind {
                0 => Change::Reword,
                7 => Change::Append,
                8 => Change::Cut,
                sentences => Change::Insert(*sentences),
            };
            let before = world.shard.current();
            world.change(&change, place);
            world.import();
            let after = world.shard.current();
            let written = after.iter().filter(|memory| !before.contains(memory)).count();
            let removed = before.iter().filter(|old| after.iter().all(|new| new.id != old.id)).count();
            prop_assert!(written + removed <= 3, "{written} written and {removed} removed");
        }
    }
}
