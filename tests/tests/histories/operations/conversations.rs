//! Conversations with an agent. It acts first, and the exchange is recorded at once or after other steps, so that they overlap.

use anyhow::{Context, Result};
use serde_json::json;

use super::{notes, removal};
use crate::history::{DoesNotApply, History, applies_if};
use crate::model::{CROSSING, Fate, Form, Mark, Statement};
use crate::step::Step;

/// How a request to forget begins if it does not repeat the note.
const REWORDED: &str = "Kindly scrap whatever concerns";

pub(crate) struct Conversation {
    /// The step that began it.
    step: Step,
    began: jiff::Timestamp,
    prompt: Vec<String>,
    answer: Vec<String>,
    /// The name of the note that its user asked for.
    asked_for: Option<String>,
}

/// The item of the exchange that a step begins, which is also the ID of its session.
fn exchange_of(step: u32) -> String {
    format!("conversation-of-step-{step}")
}

impl Conversation {
    fn begin(history: &History, step: &Step) -> Result<Self> {
        applies_if(history.model.adds_text(step.who, step.project))?;
        Ok(Self {
            step: step.clone(),
            began: history.servers.now(),
            prompt: Vec::new(),
            answer: Vec::new(),
            asked_for: None,
        })
    }

    /// The letters before `m` are the user's. A sentence has the word of the statement that it tells of, or a new one.
    fn say(&mut self, history: &mut History, letter: char, told: Option<(&Statement, String)>, marks: &[Mark]) {
        let mut said = history.invent(letter, Form::Said, self.step.project, self.step.who);
        said.item = exchange_of(self.step.number);
        said.marks = [marks, &[history.model.new_mark(Fate::Unrecorded, None)]].concat();
        said.text = format!("Apart from that, {}.", said.text);
        if let Some((statement, text)) = told {
            said.word.clone_from(&statement.word);
            said.key.clone_from(&statement.key);
            said.text = text;
        }
        let message = if letter < 'm' {
            &mut self.prompt
        } else {
            &mut self.answer
        };
        message.push(said.text.clone());
        history.model.statements.push(said);
    }

    /// Adds work that has nothing to do with any note. Its answer names its subject.
    fn add_task(&mut self, history: &mut History) {
        let task = history.invent('d', Form::Said, self.step.project, self.step.who);
        let result = history.invent('p', Form::Said, self.step.project, self.step.who);
        self.say(history, 'd', None, &[]);
        let answer = format!("Apart from that, {}.", task.text.replace(&task.word, &result.word));
        self.say(
            history,
            'p',
            Some((
                &Statement {
                    key: task.key,
                    ..result
                },
                answer,
            )),
            &[],
        );
    }

    fn end(self, history: &mut History) -> Result<()> {
        if self.step.has("later") {
            history.conversations.insert(self.step.number, self);
            return Ok(());
        }
        self.record(history)
    }

    fn record(self, history: &mut History) -> Result<()> {
        let Step {
            who, project, number, ..
        } = self.step;
        let session = exchange_of(number);
        let prompt = self.prompt.join(" ");
        let answer = self.answer.join(" ") + " Done.";
        let mut body = json!({"project": history.name_of(who, project), "session_id": session});
        if self.step.has("hooks") {
            body["agent_id"] = json!("codex");
            body["messages"] = json!([
                {"role": "user", "content": prompt, "message_id": "prompt", "timestamp": self.began.to_string()},
                {"role": "assistant", "content": answer, "message_id": "answer", "timestamp": history.servers.now().to_string()},
            ]);
            history.call(who, "POST /api/transcripts/handoff?episodes=true", &body)?;
        } else {
            body["user_message"] = json!(prompt);
            body["assistant_response"] = json!(answer);
            // After a deletion or private note without a quote, the reply asks to repeat an exchange that is about something else.
            if history
                .agent(who, "observe_conversation", body.clone())?
                .contains("not_kept")
            {
                history.agent(who, "observe_conversation", body)?;
            }
        }
        let recorded = |one: &mut Statement| one.marks.retain(|mark| mark.fate != Fate::Unrecorded);
        history.model.change(|one| one.item == session, recorded);

        let asked_for = self.asked_for.and_then(|name| history.model.named(&name).cloned());
        if let Some(mut note) =
            asked_for.filter(|note| !note.marks.is_empty() && !history.model.exposes(note.home, project))
        {
            let why =
                "an exchange that arrives after its note has changed cannot be told from a user who says it again";
            note.name = format!("{number}z");
            note.item.clone_from(&note.name);
            note.home = project;
            note.marks = vec![history.model.new_mark(Fate::Expired, Some(why))];
            history.model.statements.push(note);
        }
        Ok(())
    }
}

pub(super) fn finish(history: &mut History, step: &Step) -> Result<()> {
    let number = step.target.as_deref().unwrap_or_default().parse()?;
    let conversation = history.conversations.remove(&number).context(DoesNotApply)?;
    applies_if(history.model.writes(conversation.step.who, conversation.step.project))?;
    conversation.record(history)
}

/// Records every conversation that is going on, as happens before days pass or a tenant is replaced.
pub(super) fn finish_all(history: &mut History) -> Result<()> {
    while let Some((_, conversation)) = history.conversations.pop_first() {
        if history.model.writes(conversation.step.who, conversation.step.project) {
            conversation.record(history)?;
        }
    }
    Ok(())
}

/// Only the server's memory has a quote. After a restart, a request is known by the note's words, which a reworded one lacks.
pub(super) fn lose_quotes(history: &mut History) {
    let is_reworded = |one: &Statement| one.has(Fate::Unrecorded) && !one.text.contains(&one.key);
    let why = "the quote is never stored, and this sentence has only one word of the note";
    history
        .model
        .change(is_reworded, |one| one.doubt_marks(&[Fate::Hidden], why));
}

pub(super) fn talk(history: &mut History, step: &Step) -> Result<()> {
    let mut conversation = Conversation::begin(history, step)?;
    conversation.add_task(history);
    conversation.end(history)
}

/// An answer that repeats a statement. It has no verb, so that no second note is extracted from it.
fn echo(text: &str) -> String {
    format!("So {}!", text.replace(" needs ", ", "))
}

/// The product extracts a note from the user's sentence.
pub(super) fn decide(history: &mut History, step: &Step) -> Result<()> {
    let mut conversation = Conversation::begin(history, step)?;
    let mut note = history.invent('a', Form::Note, step.project, step.who);
    note.extracted_from = Some(exchange_of(step.number));
    let decision = format!("We decided that {}.", note.text);
    conversation.say(history, 'b', Some((&note, decision)), &[]);
    conversation.say(history, 'n', Some((&note, echo(&note.text))), &[]);
    conversation.add_task(history);
    conversation.end(history)?;
    history.model.statements.push(note);
    Ok(())
}

fn request_to_note(text: &str) -> String {
    format!("Keep in mind that {text}.")
}

/// The exchange in which a user asked for a note's wording. It must not tell a private note to more readers.
fn tell_of_note(history: &mut History, mut conversation: Conversation, note: &Statement) -> Result<()> {
    conversation.asked_for = Some(note.name.clone());
    let model = &history.model;
    let mut marks = Vec::new();
    if model.exposes(note.home, conversation.step.project) {
        marks.push(model.new_mark(Fate::Hidden, None));
    } else if model.is_private(note.home) && note.home != conversation.step.project {
        marks.push(model.new_mark(
            Fate::Hidden,
            Some("the conversation's project may get more readers later"),
        ));
    }
    conversation.say(history, 'b', Some((note, request_to_note(&note.text))), &marks);
    conversation.say(history, 'n', Some((note, echo(&note.text))), &marks);
    conversation.add_task(history);
    conversation.end(history)
}

pub(super) fn remember(history: &mut History, step: &Step) -> Result<()> {
    let conversation = Conversation::begin(history, step)?;
    let note = history.invent('a', Form::Note, notes::home_of(history, step)?, step.who);
    notes::write(history, step, &note, json!({"request": request_to_note(&note.text)}))?;
    tell_of_note(history, conversation, &note)
}

pub(super) fn correct(history: &mut History, step: &Step) -> Result<()> {
    let conversation = Conversation::begin(history, step)?;
    let note = notes::reword(history, step, Some(request_to_note))?;
    tell_of_note(history, conversation, &note)
}

pub(super) fn forget(history: &mut History, step: &Step) -> Result<()> {
    let mut conversation = Conversation::begin(history, step)?;
    let note = history.target(step)?;
    let request = match step.has("verbatim") {
        true => format!("Forget that {}.", note.text),
        false => format!("{REWORDED} {}.", note.word),
    };
    let arguments =
        json!({"node_id": history.id_of(step.who, &note)?, "reason": "asked_to_forget", "request": request});
    removal::delete_by(history, step, &note, |history| {
        history.agent(step.who, "delete_node", arguments)
    })?;

    // The user wants it gone from all that they said, and the request says it once more.
    let hidden = Mark {
        depends_on: Some(note.item.clone()),
        ..history.model.new_mark(Fate::Hidden, None)
    };
    let is_own = |one: &Statement| one.form == Form::Said && one.author == step.who && !one.has(Fate::Unrecorded);
    let writable = history.model.clone();
    let repeats = |one: &Statement| one.text.contains(&note.text) && writable.writes(step.who, one.home);
    history.model.add_mark(|one| is_own(one) && repeats(one), &hidden);
    let is_alike = |one: &Statement| match step.has("verbatim") {
        true => one.key == note.key && one.word != note.word,
        false => one.text.starts_with(REWORDED),
    };
    let is_theirs = |one: &Statement| one.form == Form::Said && one.author == step.who;
    let alike = writable.statements.iter().filter(|one| is_theirs(one) && is_alike(one));
    let topics = Vec::from_iter(alike.map(|one| (&one.item, &one.key)));
    let why = "a quote may be inexact, so it also finds another request that differs in a word or two";
    let is_taken = |one: &Statement| topics.contains(&(&one.item, &one.key));
    history.model.mark(is_taken, Fate::Hidden, Some(why));
    let mut marks = vec![hidden];
    // An earlier request's quote finds this one in the same way, until that deletion is undone.
    let is_request = |one: &&Statement| is_theirs(one) && one.text.starts_with(REWORDED) && !step.has("verbatim");
    for earlier in writable.statements.iter().filter(is_request) {
        for mark in &earlier.marks {
            if mark.fate == Fate::Hidden && mark.depends_on.is_some() {
                marks.push(Mark {
                    depends_on: mark.depends_on.clone(),
                    ..history.model.new_mark(Fate::Hidden, Some(why))
                });
            }
        }
    }
    if note.was_private {
        let why = "the words of a private note may stay hidden after an undo";
        marks.push(history.model.new_mark(Fate::Hidden, Some(why)));
    }
    if history.has_second_site() && !CROSSING.contains(&note.home) {
        let why = "a site that never gets the note does not hear of its return";
        marks.push(history.model.new_mark(Fate::Hidden, Some(why)));
    }
    conversation.say(history, 'b', Some((&note, request)), &marks);
    if step.has("with-task") {
        conversation.add_task(history);
    } else {
        conversation.say(
            history,
            'n',
            Some((&note, format!("I no longer know of {}.", note.word))),
            &marks,
        );
    }
    conversation.end(history)
}

/// During a task, the agent deletes a note that it finds outdated. Nobody asked to remove the task.
pub(super) fn drop_stale(history: &mut History, step: &Step) -> Result<()> {
    let mut conversation = Conversation::begin(history, step)?;
    let note = history.target(step)?;
    let arguments = json!({"node_id": history.id_of(step.who, &note)?, "reason": "wrong_or_outdated"});
    removal::delete_by(history, step, &note, |history| {
        history.agent(step.who, "delete_node", arguments)
    })?;
    conversation.add_task(history);
    conversation.end(history)
}
