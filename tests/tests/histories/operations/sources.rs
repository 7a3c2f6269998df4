//! A folder of pages for each project, which is imported as a source after every change.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;

use anyhow::{Context, Result, ensure};

use crate::history::{DoesNotApply, History, applies_if, site_of};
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
    import_with(history, step, project, folder, "")
}

fn is_made_in(steps: &Range<u32>, statement: &Statement) -> bool {
    statement.steps.first().is_some_and(|first| steps.contains(first))
}

/// Marks reach only the sites that had the section. The other one gets its ID, which covers the path and the text.
fn note_bare_tombstones(history: &mut History, step: &Step, folder: &Folder) {
    for section in &folder.0 {
        let Some(one) = history.model.named(&section.statement.name) else {
            continue;
        };
        let is_unchanged = one.steps.first().is_some_and(|first| {
            section.page == format!("page-{first}.md") && section.room == *first && one.name == one.item
        });
        let came_and_went = |steps: &Range<u32>| {
            let is_erasure = |mark: &Mark| mark.fate == Fate::Erased && steps.contains(&mark.step);
            is_made_in(steps, one) && one.marks.iter().any(is_erasure)
        };
        if !is_unchanged && site_of(one.author) != site_of(step.who) && history.outages.iter().any(came_and_went) {
            let why = "a site that never had an erased section does not know it under another path, or with other text";
            history.model.change(
                |one| one.name == section.statement.name,
                |one| one.doubt_marks(&[Fate::Erased], why),
            );
        }
    }
}

/// An import may hold a page's text only if something may have been erased. Nobody then knows whether that text is there.
fn note_held(history: &mut History, folder: &Folder, printed: &str) -> Result<()> {
    // Of a section that came and went during an outage, the other site gets only a tombstone, which does not say why it went.
    let is_from_outage = |section: &Section| {
        history
            .outages
            .iter()
            .any(|steps| is_made_in(steps, &section.statement))
    };
    let has_bare_tombstones = history.tenant != "dev" || folder.0.iter().any(is_from_outage);
    let may_be_erased = has_bare_tombstones || history.model.statements.iter().any(|one| one.has(Fate::Erased));
    for section in &folder.0 {
        if printed.contains(&format!("{}: some text is held", section.page)) {
            ensure!(may_be_erased, "text is held although nothing was erased: {printed}");
            let why = "its page has text that is held";
            history
                .model
                .mark(|one| one.name == section.statement.name, Fate::Expired, Some(why));
        }
    }
    Ok(())
}

fn import_with(history: &mut History, step: &Step, project: Home, folder: Folder, options: &str) -> Result<()> {
    applies_if(history.model.adds_text(step.who, project))?;
    let path = history.servers.path("wiki");
    if path.exists() {
        fs::remove_dir_all(&path)?;
    }
    fs::create_dir(&path)?;
    for (name, text) in folder.pages() {
        fs::write(path.join(name), text)?;
    }
    let name = history.name_of(step.who, project);
    let printed = history.command(
        step.who,
        &format!("import --documents --project {name} --source wiki --yes {options} wiki"),
    )?;
    let model = &mut history.model;
    for Section {
        statement, is_dropped, ..
    } in &folder.0
    {
        if model.named(&statement.name).is_none() {
            model.statements.push(statement.clone());
        }
        model.change(|one| one.item == statement.item, |_| {});
        match is_dropped {
            true => leave_source(model, &statement.item),
            false => return_to_source(model, statement),
        }
    }
    if let Some(steps) = history.outages.last().filter(|_| history.outage.is_some()) {
        let why = "a site that never had a section cannot know during an outage that it was erased";
        let is_unknown =
            |one: &Statement| folder.has(one) && is_made_in(steps, one) && site_of(one.author) != site_of(step.who);
        model.change(is_unknown, |one| one.doubt_marks(&[Fate::Erased], why));
    }
    note_bare_tombstones(history, step, &folder);
    note_held(history, &folder, &printed)?;
    history.folders.insert(project, folder);
    Ok(())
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
        });
    }
    import(history, step, step.project, folder)
}

pub(super) fn import_again(history: &mut History, step: &Step) -> Result<()> {
    let (statement, folder, _) = section_of(history, step)?;
    import(history, step, statement.home, folder)
}

/// An administrator has seen the held text and wants it, whatever was erased. Anybody else is refused, or releases nothing.
pub(super) fn release(history: &mut History, step: &Step) -> Result<()> {
    let (statement, folder, position) = section_of(history, step)?;
    let Section { page, is_dropped, .. } = folder.0[position].clone();
    // A refused release still imports the other pages, which the model follows only if they are unchanged.
    let is_settled = |section: &Section| {
        history
            .model
            .named(&section.statement.name)
            .is_some_and(|one| !one.has(Fate::Cleared))
    };
    applies_if(!is_dropped && (step.who == ADMIN || folder.0.iter().all(is_settled)))?;
    import_with(
        history,
        step,
        statement.home,
        folder.clone(),
        &format!("--release {page}"),
    )?;
    for section in folder
        .0
        .iter()
        .filter(|section| section.page == page && step.who == ADMIN)
    {
        let is_its = |one: &Statement| one.word == section.statement.word;
        let why = "an administrator has released its page";
        history.model.change(is_its, |one| {
            one.doubt_marks(&[Fate::Erased, Fate::Deleted, Fate::Hidden], why)
        });
    }
    Ok(())
}

pub(super) fn change_page(history: &mut History, step: &Step) -> Result<()> {
    let (old, mut folder, position) = section_of(history, step)?;
    applies_if(!folder.0[position].is_dropped)?;
    let page = folder.0[position].page.clone();
    let new_page = format!("page-{}.md", step.number);
    if step.has("rewrite") {
        folder.0[position].statement = history.invent('a', Form::Section, old.home, step.who);
        folder.0[position].statement.item.clone_from(&old.item);
    } else if step.has("change-beside") {
        folder.0[position].room = step.number + 100;
    } else if step.has("move-section") {
        folder.0[position].page = new_page;
    } else {
        for section in folder.0.iter_mut().filter(|section| section.page == page) {
            section.page.clone_from(&new_page);
        }
    }
    let filed = folder.0[position].statement.name.clone();
    import(history, step, old.home, folder)?;

    let model = &mut history.model;
    if step.has("rewrite") || step.has("change-beside") {
        let why = "a source that changes a corrected or deleted section says something new, which wins";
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
            let fates = [Fate::Reworded, Fate::Ended, Fate::Deleted];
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
    history.permitted(step.who, statement.home, history.command(step.who, &command))?;
    for section in &folder.0 {
        leave_source(&mut history.model, &section.statement.item);
    }
    Ok(())
}
