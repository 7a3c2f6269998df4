//! Erasure, which an administrator runs at every site.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::company::text;

use crate::history::{DoesNotApply, History, applies_if};
use crate::model::{ADMIN, ANA, BEN, Fate, Form, Statement};
use crate::servers::Refused;
use crate::step::Step;

const WHOLE: &str = "an erasure takes whole notes and turns, and what rests on them";

fn erase(history: &mut History, selector: &Value, which: impl Fn(&Statement) -> bool) -> Result<()> {
    let mut receipts = Vec::new();
    for site in 0..history.servers.sites.len() {
        let erased = match history.administer(site, "POST /api/admin/erasures", selector) {
            // The second site refuses the ID of a note that it never had.
            Err(error) if site > 0 && error.is::<Refused>() => continue,
            erased => erased?,
        };
        ensure!(
            erased["next"].as_str().is_none_or(str::is_empty),
            "one call did not suffice: {erased}"
        );
        receipts.extend(erased["receipt"].as_str().map(|receipt| (site, receipt.to_owned())));
    }
    let model = &mut history.model;
    match selector["text"].as_str() {
        Some(word) => {
            ensure!(!receipts.is_empty(), "an erased text is not on record");
            model.on_record.insert(word.to_owned(), receipts);
        }
        None => model.has_other_erasure = true,
    }
    let named = Vec::from_iter(model.statements.iter().filter(|one| which(one)).cloned());
    let mut items = Vec::new();
    for statement in &named {
        items.push(statement.item.clone());
        items.extend(statement.extracted_from.clone());
    }
    // A note's earlier wording is current again if only its author's edit was erased.
    let rests_on = |one: &Statement| {
        items.contains(&one.item) || one.extracted_from.as_ref().is_some_and(|from| items.contains(from))
    };
    let related = Vec::from_iter(model.statements.iter().filter(|one| rests_on(one)).cloned());
    let is_related = |one: &Statement| {
        related
            .iter()
            .any(|other| other.item == one.item || other.word == one.word)
    };
    model.change(is_related, |one| one.doubt_marks(&[Fate::Reworded], WHOLE));
    model.mark(is_related, Fate::Erased, Some(WHOLE));
    let why = "an erasure also takes the quotes that have its words, so their requests count as typed anew";
    let is_pending = |one: &Statement| is_related(one) && one.has(Fate::Unrecorded);
    model.change(is_pending, |one| one.doubt_marks(&[Fate::Hidden], why));
    model.mark(|one| which(one) && !one.has(Fate::Unrecorded), Fate::Erased, None);
    Ok(())
}

pub(super) fn by_text(history: &mut History, step: &Step) -> Result<()> {
    let word = history.target(step)?.word;
    erase(history, &json!({"text": word}), |one| one.word == word)
}

/// Lifts the record of one word at every site.
pub(super) fn lift(history: &mut History, _: &Step) -> Result<()> {
    let (word, receipts) = history.model.on_record.pop_first().context(DoesNotApply)?;
    for (site, receipt) in receipts {
        history.administer(site, &format!("DELETE /api/admin/erasures/texts/{receipt}"), &json!({}))?;
    }
    let is_filed = |one: &Statement| one.word == word && one.form == Form::Section;
    if history.model.statements.iter().any(is_filed) {
        let why = "an administrator has lifted its record, and its file still has it";
        let fates = [
            Fate::Erased,
            Fate::Deleted,
            Fate::Hidden,
            Fate::Cleared,
            Fate::Reworded,
            Fate::Ended,
        ];
        history
            .model
            .change(|one| one.word == word, |one| one.doubt_marks(&fates, why));
    }
    Ok(())
}

pub(super) fn by_memory(history: &mut History, step: &Step) -> Result<()> {
    let note = history.target(step)?;
    let selector = json!({"memory_id": history.id_of(ADMIN, &note)?});
    erase(history, &selector, |one| one.item == note.item)?;
    let is_in_trash = |one: &Statement| one.has(Fate::Deleted) || one.has(Fate::Cleared);
    let is_earlier = |one: &Statement| one.form == Form::Section && one.item == note.item && one.name != note.name;
    let why = "a file's later text may have become another memory while its section was in the trash";
    history.model.change(
        |one| is_earlier(one) && is_in_trash(one),
        |one| one.doubt_marks(&[Fate::Erased], why),
    );
    // An exchange that says the note's words can be its evidence.
    let model = &mut history.model;
    let words = Vec::from_iter(model.of_item(&note.item).into_iter().map(|one| one.word));
    let says_it = |one: &&Statement| one.form == Form::Said && words.contains(&one.word);
    let exchanges = Vec::from_iter(model.statements.iter().filter(says_it).map(|one| one.item.clone()));
    model.mark(|one| exchanges.contains(&one.item), Fate::Erased, Some(WHOLE));
    Ok(())
}

pub(super) fn by_session(history: &mut History, step: &Step) -> Result<()> {
    let exchange = history.target(step)?.item;
    let is_extracted = |one: &Statement| one.extracted_from.as_ref() == Some(&exchange);
    erase(history, &json!({"session_id": exchange}), |one| {
        one.item == exchange || is_extracted(one)
    })
}

pub(super) fn by_person(history: &mut History, step: &Step) -> Result<()> {
    applies_if([ANA, BEN].contains(&step.who) && !history.has_second_site())?;
    let me = history.servers.get(&history.callers[step.who], "/api/me")?;
    let selector = json!({"author": text(&me, "/author")});
    erase(history, &selector, |one| {
        one.author == step.who && one.form != Form::Section
    })?;
    let model = &mut history.model;
    let why = "a person's imports and changes to the notes of others are their contributions too";
    model.mark(|one| one.form == Form::Section, Fate::Erased, Some(why));
    model.change(
        |one| one.has(Fate::Ended) || one.form == Form::Section,
        |one| one.doubt_marks(&[Fate::Ended, Fate::Reworded], why),
    );
    Ok(())
}
