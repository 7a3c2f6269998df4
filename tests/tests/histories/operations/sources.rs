//! A folder of pages for each project, which is imported as a source after every change.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;

use anyhow::{Context, Result, ensure};

use crate::history::{DoesNotApply, Forbidden, History, applies_if, may_be_refused, site_of};
use crate::model::{ADMIN, Fate, Form, Home, Mark, Model, Statement};
use crate::step::Step;

#[derive(Clone)]
struct Section {
    /// The statement that the file has, whatever happened to it on the server.
    statement: Statement,
    heading: String,
    page: String,
    is_table: bool,
    /// The number in the cell or sentence beside the statement.
    room: u32,
    /// Its page has left the folder.
    is_dropped: bool,
    /// The site that has moved it to another page, until the other site has imported it there too.
    moved_at: Option<usize>,
}

#[derive(Clone, Default)]
pub(crate) struct Folder(Vec<Section>);

impl Folder {
    pub(crate) fn has(&self, statement: &Statement) -> bool {
        self.0.iter().any(|section| section.statement.name == statement.name)
    }

    fn pages(&self) -> BTreeMap<String, String> {
        let mut pages = BTreeMap::from([("index.md".to_owned(), "# Index\n\nWelcome.\n".to_owned())]);
        for section in self.0.iter().filter(|section| !section.is_dropped) {
            let Section { heading, room, .. } = section;
            let text = &section.statement.text;
            *pages.entry(section.page.clone()).or_default() += &match section.is_table {
                true => format!("## {heading}\n\n| Task | Room |\n|---|---|\n| {text} | {room} |\n\n"),
                false => format!("## {heading}\n\nNow {text}. Ask in room {room}.\n\n"),
            };
        }
        pages
    }
}

/// The items of some sections, and the notes that replaced them.
fn with_corrections(model: &Model, item: &str) -> Vec<String> {
    let mut items = vec![item.to_owned()];
    for mark in model.of_item(item).iter().flat_map(|one| &one.marks) {
        if let Some(successor) = mark.depends_on.as_deref().filter(|_| mark.fate == Fate::Ended) {
            items.extend(with_corrections(model, successor));
        }
    }
    items
}

/// The steps of these marks are 0, so that no undo takes them for its own.
fn leave_source(model: &mut Model, item: &str) {
    let mut mark = Mark {
        step: 0,
        ..model.new_mark(Fate::Cleared, None)
    };
    model.add_mark(|one| one.item == item, &mark);
    mark.doubt = Some("a correction may end with the section that it corrected");
    let items = with_corrections(model, item);
    model.add_mark(|one| items[1..].contains(&one.item), &mark);
}

/// A rollback gives a wording that is later than its backup both of these marks.
fn is_reverted(wording: &Statement) -> bool {
    let is_cleared_in = |step: u32| {
        wording
            .marks
            .iter()
            .any(|mark| mark.fate == Fate::Cleared && mark.step == step)
    };
    wording
        .marks
        .iter()
        .any(|mark| mark.fate == Fate::Reworded && is_cleared_in(mark.step))
}

/// Importing a page asks for it again, unless a person has deleted or erased that very section.
fn return_to_source(model: &mut Model, filed: &Statement) {
    let item = filed.item.as_str();
    if model.named(&filed.name).is_some_and(is_reverted) {
        let why = "a rollback has reverted the file's change, which the next import makes again";
        let items = with_corrections(model, item);
        model.mark(
            |one| items.contains(&one.item) && one.name != filed.name,
            Fate::Expired,
            Some(why),
        );
    }
    let is_cleared = |mark: &Mark| mark.fate == Fate::Cleared;
    let removals = Vec::from_iter(
        model
            .of_item(item)
            .into_iter()
            .flat_map(|one| one.marks)
            .filter(is_cleared),
    );
    if removals.is_empty() {
        return;
    }
    if removals.iter().all(|mark| mark.step == 0 && !mark.is_purged) {
        model.change(|one| one.item == item, |one| one.marks.retain(|mark| !is_cleared(mark)));
        return;
    }
    let why = "after its corrections were cleared with it, a section starts again from its file";
    let start_again = |one: &mut Statement| one.doubt_marks(&[Fate::Cleared, Fate::Ended, Fate::Reworded], why);
    model.change(|one| one.item == item, start_again);
}

fn import(history: &mut History, step: &Step, project: Home, folder: Folder) -> Result<()> {
    import_with(history, step, project, folder, "").map(drop)
}

fn is_made_in(steps: &Range<u32>, statement: &Statement) -> bool {
    statement.steps.first().is_some_and(|first| steps.contains(first))
}

/// The sections whose removal the importer's site cannot know of, because it lacks the marks of an erased or deleted section. Marks reach only the sites that had the section.
/// The other site gets its ID once the link is back, which covers the first path and text.
fn unknown_removals(history: &History, step: &Step, folder: &Folder) -> Vec<Statement> {
    let mut unknown = Vec::new();
    for section in &folder.0 {
        let Some(one) = history.model.named(&section.statement.name) else {
            continue;
        };
        let is_unchanged = one.steps.first().is_some_and(|first| {
            section.page == format!("page-{first}.md") && section.room == *first && one.name == one.item
        });
        for steps in history.outages.iter().filter(|steps| is_made_in(steps, one)) {
            let is_erasure = |mark: &Mark| mark.fate == Fate::Erased && steps.contains(&mark.step);
            let is_deletion = |mark: &Mark| mark.fate == Fate::Deleted && steps.contains(&mark.step);
            let has_its_id = is_unchanged && steps.end != u32::MAX;
            let is_unknown = (one.marks.iter().any(is_erasure) && !has_its_id) || one.marks.iter().any(is_deletion);
            if is_unknown && site_of(one.author) != site_of(step.who) {
                unknown.push(one.clone());
            }
        }
    }
    unknown
}

/// The pages that the import left as they were. A page may wait only if something may have been erased.
fn waiting_pages(history: &History, folder: &Folder, printed: &str) -> Result<BTreeSet<String>> {
    // Of a section that came and went during an outage, the other site gets only a tombstone, which does not say why it went.
    let is_from_outage = |section: &Section| {
        history
            .outages
            .iter()
            .any(|steps| is_made_in(steps, &section.statement))
    };
    let has_bare_tombstones = history.tenant != "dev" || folder.0.iter().any(is_from_outage);
    let model = &history.model;
    // An erasure may reach the other site beside the feed, which does not say that its text is on record.
    let has_crossed = history.has_second_site() && model.statements.iter().any(|one| one.has(Fate::Erased));
    let may_be_erased = has_bare_tombstones || model.has_other_erasure || has_crossed;
    let mut pages = BTreeSet::from_iter(folder.pages().into_keys());
    pages.retain(|page| printed.contains(&format!("{page}: the page is held")));
    ensure!(
        pages.is_empty() || may_be_erased,
        "a page waits although nothing was erased: {printed}"
    );
    Ok(pages)
}

/// Returns whether the folder's change was stored. If the changed page waits, its writer takes the change back.
fn import_with(history: &mut History, step: &Step, project: Home, folder: Folder, options: &str) -> Result<bool> {
    applies_if(history.model.adds_text(step.who, project))?;
    for section in unknown_removals(history, step, &folder) {
        history.model.doubt_removal(
            &section,
            "the importing site never had the section that the other one has removed",
        );
    }
    let path = history.servers.path("wiki");
    if path.exists() {
        fs::remove_dir_all(&path)?;
    }
    fs::create_dir(&path)?;
    let pages = folder.pages();
    for (name, text) in &pages {
        fs::write(path.join(name), text)?;
    }
    let name = history.name_of(step.who, project);
    let printed = history.command(
        step.who,
        &format!("import --documents --project {name} --source wiki --yes --no-strict {options} wiki"),
    )?;
    let waiting = waiting_pages(history, &folder, &printed)?;
    let model = &mut history.model;
    for section in folder.0.iter().filter(|section| !waiting.contains(&section.page)) {
        let statement = &section.statement;
        if model.named(&statement.name).is_none() {
            model.statements.push(statement.clone());
        }
        model.change(|one| one.item == statement.item, |_| {});
        match section.is_dropped {
            true => leave_source(model, &statement.item),
            false => return_to_source(model, statement),
        }
    }
    let before = history.folders.get(project).map(Folder::pages).unwrap_or_default();
    let is_stored = waiting.iter().all(|page| before.get(page) == pages.get(page));
    if is_stored {
        let mut folder = folder;
        for section in &mut folder.0 {
            section.moved_at = section.moved_at.filter(|site| *site == site_of(step.who));
        }
        history.folders.insert(project, folder);
    }
    Ok(is_stored)
}

/// The step's section, with its folder and its position there.
fn section_of(history: &mut History, step: &Step) -> Result<(Statement, Folder, usize)> {
    let statement = history.target(step)?;
    let folder = history.folders[statement.home].clone();
    let position = folder
        .0
        .iter()
        .position(|section| section.statement.name == statement.name);
    Ok((statement, folder, position.context(DoesNotApply)?))
}

pub(super) fn add_page(history: &mut History, step: &Step) -> Result<()> {
    let mut folder = history.folders.get(step.project).cloned().unwrap_or_default();
    for letter in ['a', 'b'] {
        folder.0.push(Section {
            statement: history.invent(letter, Form::Section, step.project, step.who),
            heading: format!("Part {}{letter}", step.number),
            page: format!("page-{}.md", step.number),
            is_table: letter == 'b',
            room: step.number,
            is_dropped: false,
            moved_at: None,
        });
    }
    import(history, step, step.project, folder)
}

pub(super) fn import_again(history: &mut History, step: &Step) -> Result<()> {
    let (statement, folder, _) = section_of(history, step)?;
    import(history, step, statement.home, folder)
}

/// An administrator changes a page and wants all of it, whatever was erased.
pub(super) fn release(history: &mut History, step: &Step) -> Result<()> {
    let (_, folder, position) = section_of(history, step)?;
    let page = folder.0[position].page.clone();
    let change = Step {
        who: ADMIN,
        options: vec!["change-beside"],
        ..step.clone()
    };
    change_page_with(history, &change, &format!("--release {page}"))?;
    for section in folder.0.iter().filter(|section| section.page == page) {
        history
            .model
            .doubt_removal(&section.statement, "an administrator has released its page");
    }
    Ok(())
}

pub(super) fn change_page(history: &mut History, step: &Step) -> Result<()> {
    change_page_with(history, step, "")
}

fn change_page_with(history: &mut History, step: &Step, options: &str) -> Result<()> {
    let (old, mut folder, position) = section_of(history, step)?;
    applies_if(!folder.0[position].is_dropped)?;
    let page = folder.0[position].page.clone();
    let section = &folder.0[position];
    let was_moved_elsewhere = section.moved_at.is_some_and(|site| site != site_of(step.who));
    let has_changed = old.steps.first().is_some_and(|first| section.room != *first);
    let is_deleted = old.has(Fate::Deleted) && !old.has(Fate::Erased);
    let changes_beside = step.has("change-beside");
    let why = if is_deleted && changes_beside && section.is_table {
        Some("a row with another cell is a changed sentence, and only the unchanged ones of a deleted section stay out")
    } else if is_deleted && has_changed && step.has("move-section") {
        Some("once a file has changed a deleted section, its sentences stay out only of that page")
    } else if old.has(Fate::Erased) && changes_beside && was_moved_elsewhere {
        Some("after an erasure by ID, a changed sentence in another page is new text")
    } else if old.has(Fate::Erased) && step.has("move-section") && history.tenant != "dev" {
        Some("an export does not say what was erased by ID, so only the first import afterwards waits")
    } else {
        None
    };
    if let Some(why) = why {
        history.model.doubt_removal(&old, why);
    }
    let new_page = format!("page-{}.md", step.number);
    if step.has("rewrite") {
        folder.0[position].statement = history.invent('a', Form::Section, old.home, step.who);
        folder.0[position].statement.item.clone_from(&old.item);
    } else if step.has("change-beside") {
        folder.0[position].room = step.number + 100;
    } else if step.has("move-section") {
        folder.0[position].page = new_page;
        folder.0[position].moved_at = Some(site_of(step.who));
    } else {
        for section in folder.0.iter_mut().filter(|section| section.page == page) {
            section.page.clone_from(&new_page);
            section.moved_at = Some(site_of(step.who));
        }
    }
    let filed = folder.0[position].statement.name.clone();
    let is_stored = import_with(history, step, old.home, folder, options)?;
    ensure!(is_stored || options.is_empty(), "a released page waits");
    ensure!(is_stored, Forbidden("the page waits"));

    let model = &mut history.model;
    if step.has("rewrite") || step.has("change-beside") {
        let why = "a file that changes a corrected section is newer than the correction";
        let items = with_corrections(model, &old.item);
        model.mark(
            |one| items.contains(&one.item) && one.name != old.name && one.name != filed,
            Fate::Expired,
            Some(why),
        );
        if step.has("rewrite") {
            model.mark(|one| one.name == old.name, Fate::Reworded, None);
            if old.has(Fate::Cleared) || old.has(Fate::Deleted) {
                let why = "an undo or the new text brings a removed section back, with the old text as its own or in its history";
                model.change(
                    |one| one.name == old.name,
                    |one| one.doubt_marks(&[Fate::Cleared, Fate::Reworded], why),
                );
            }
        } else {
            let fates = [Fate::Reworded, Fate::Ended];
            model.change(|one| one.name == old.name, |one| one.doubt_marks(&fates, why));
        }
    }
    Ok(())
}

pub(super) fn drop_or_return_page(history: &mut History, step: &Step) -> Result<()> {
    let (statement, mut folder, position) = section_of(history, step)?;
    let page = folder.0[position].page.clone();
    for section in folder.0.iter_mut().filter(|section| section.page == page) {
        section.is_dropped = !section.is_dropped;
    }
    import(history, step, statement.home, folder)
}

pub(super) fn remove_source(history: &mut History, step: &Step) -> Result<()> {
    let (statement, folder, _) = section_of(history, step)?;
    let command = format!(
        "source remove wiki --project {}",
        history.name_of(step.who, statement.home)
    );
    let is_stored = |section: &Section| {
        let stored = history.model.named(&section.statement.name);
        stored.is_some_and(|one| one.marks.is_empty())
    };
    let removed = history.command(step.who, &command);
    let is_closed = history.model.closed.contains(statement.home);
    let removed = may_be_refused(
        removed,
        is_closed,
        "a project that is off the list has no source to write to",
    );
    let removed = may_be_refused(
        removed,
        !folder.0.iter().any(is_stored) || history.outage.is_some(),
        "the source may have no section left, or none that has reached this site",
    );
    history.permitted(step.who, statement.home, removed)?;
    for section in &folder.0 {
        leave_source(&mut history.model, &section.statement.item);
    }
    Ok(())
}
