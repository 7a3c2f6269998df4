//! The transcript on its way to the cluster: in parts that one call has time for. The cluster pairs a part with what it
//! stored before, so parts give what the whole would.

use std::time::Duration;

use serde_json::{Map, Value, json};
use waggle_domain::base::kind::Role;
use waggle_formats::end_user::UserId;
use waggle_formats::foreign::{Conversation, MessageIds, PrivateWords, counted_role};
use waggle_formats::handoff::Message;

use super::failure::Failed;
use super::input::Input;
use super::report::Report;
use crate::client::Client;
use crate::client::proxy::{Cause, ProxyResponse};
use crate::commands::transfer::progress::Progress;
use crate::failure::Failure;
use crate::output::decode;
use crate::responses::ImportReport;

const PATH: &str = "/api/transcripts/handoff";
/// Times that one part is sent again while the cluster says that it made progress.
const CONTINUED_MAX: usize = 100;
/// Times that one part is sent again when the cluster could not take it.
const REPEATED_MAX: usize = 5;
/// Longest wait before that.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// How large a part gets. From `good` on it ends before the next user message, at `most` anywhere.
#[derive(Clone, Copy, Debug)]
struct Size {
    messages_good: usize,
    messages_most: usize,
    bytes_good: usize,
    bytes_most: usize,
}

/// Extraction takes some milliseconds for each logical turn, and one call has half a minute.
const TO_STORE: Size = Size {
    messages_good: 200,
    messages_most: 400,
    bytes_good: 1024 * 1024,
    bytes_most: 2 * 1024 * 1024,
};
/// Looking messages up takes next to nothing; the body is what counts.
const TO_CHECK: Size = Size {
    messages_good: 20_000,
    messages_most: 40_000,
    bytes_good: 1024 * 1024,
    bytes_most: 2 * 1024 * 1024,
};

/// Messages of one call.
#[derive(Default)]
struct Part {
    first_position: usize,
    messages: Vec<Message>,
    bytes: usize,
}

impl Part {
    /// Whether the part ends before `next`.
    fn ends_before(&self, next: &Message, size: Size) -> bool {
        let after = self.bytes + next.content.len();
        if self.messages.is_empty() {
            return false;
        }
        let full = self.messages.len() >= size.messages_most || after > size.bytes_most;
        let good = self.messages.len() >= size.messages_good || self.bytes >= size.bytes_good;
        let answered = self.messages.last().is_some_and(|last| last.role != Role::User);
        full || (good && answered && next.role == Role::User)
    }

    fn push(&mut self, message: Message) {
        self.bytes += message.content.len();
        self.messages.push(message);
    }

    /// The next part, empty so far.
    fn next(&self) -> Self {
        Self {
            first_position: self.first_position + self.messages.len(),
            ..Self::default()
        }
    }

    fn body(&self, scope: &Conversation) -> Value {
        let messages: Vec<Value> = self.messages.iter().map(message_json).collect();
        json!({
            "project": scope.project,
            "agent_id": scope.agent_id,
            "session_id": scope.session_id,
            "messages": messages,
        })
    }
}

fn message_json(message: &Message) -> Value {
    let mut fields = Map::new();
    fields.insert("role".to_owned(), json!(message.role.word()));
    fields.insert("content".to_owned(), json!(message.content));
    if let Some(at) = message.timestamp {
        let offset = jiff::tz::Offset::from_seconds(message.utc_offset_minutes * 60)
            .ok()
            .filter(|offset| !offset.is_zero());
        let local = offset
            .zip(jiff::Timestamp::from_millisecond(at.0).ok())
            .map(|(offset, at)| at.display_with_offset(offset).to_string());
        fields.insert("timestamp".to_owned(), json!(local.unwrap_or_else(|| at.to_string())));
    }
    if !message.message_id.is_empty() {
        fields.insert("message_id".to_owned(), json!(message.message_id));
    }
    Value::Object(fields)
}

/// Where and how messages are sent.
pub(super) struct Sender<'a> {
    pub(super) client: &'a Client,
    pub(super) dry_run: bool,
    pub(super) episodes: bool,
    pub(super) tool_boundary_splits_blocks: bool,
    pub(super) progress: &'a Progress,
    /// The server refuses an ID that it has stored in another form, but only if it is told the ID.
    pub(super) user: Option<&'a UserId>,
}

impl Sender<'_> {
    /// Sends everything and adds up what the cluster says.
    pub(super) fn send(&self, input: &mut Input, report: &mut Report) -> Result<(), Failed> {
        let conversations = input.conversations.clone();
        let user = input.scope().user_id.clone();
        for conversation in &conversations {
            let client = &super::entered::client_for(self.client, conversation);
            let sender = Sender {
                client,
                user: user.as_ref(),
                ..*self
            };
            match sender.send_conversation(input, conversation, report) {
                // One conversation that changed since an earlier import must not hold up the others.
                Err(failed) if failed.is_reused_id() && conversations.len() > 1 => {
                    let place = format!("conversation {}", conversation.session_id);
                    report
                        .skipped
                        .add(&place, "one of its message ids is stored with another text");
                }
                other => other?,
            }
            report.end_conversation();
        }
        Ok(())
    }

    fn send_conversation(
        &self,
        input: &mut Input,
        conversation: &Conversation,
        report: &mut Report,
    ) -> Result<(), Failed> {
        let total = input.count();
        let shares_ids = input.format.is_client_log()
            && !conversation.session_id.is_empty()
            && (self.episodes || !self.has_ids_of_log(input, conversation)?);
        let ids = match (shares_ids, self.episodes) {
            (false, _) => Ids::Logged,
            (true, false) => Ids::Messages,
            (true, true) => Ids::Episodes,
        };
        // A clash with a stored message in a late part must be known before the first part is stored.
        if self.dry_run || (conversation.has_ids && conversation.count > TO_STORE.messages_good) {
            in_parts(input, conversation, ids, TO_CHECK, |part| {
                self.show_progress(report, total);
                let answer = check(self, conversation, part)?;
                if self.dry_run {
                    report.add(&answer);
                }
                Ok(())
            })?;
        }
        if self.dry_run {
            return Ok(());
        }
        in_parts(input, conversation, ids, TO_STORE, |part| {
            self.show_progress(report, total);
            store(self, conversation, part, report)
        })
    }

    /// A log that an earlier release has imported under its own IDs goes on that way, or its messages would be stored twice.
    pub(super) fn takes_episodes(&self, input: &mut Input) -> Result<bool, Failed> {
        match input
            .conversations
            .first()
            .cloned()
            .filter(|_| input.format.is_client_log())
        {
            Some(first) => Ok(!self.has_ids_of_log(input, &first)?),
            None => Ok(false),
        }
    }

    /// Whether an earlier release has imported the conversation, under the log's own IDs.
    fn has_ids_of_log(&self, input: &mut Input, conversation: &Conversation) -> Result<bool, Failed> {
        let (first, mut part) = (
            Conversation {
                count: 1,
                ..conversation.clone()
            },
            Part::default(),
        );
        input.each(&first, |message| {
            part.push(message);
            Ok(())
        })?;
        Ok(decode(&check(self, conversation, &part)?)
            .is_ok_and(|report: ImportReport| report.transcript_records_skipped == 1))
    }

    fn show_progress(&self, report: &Report, total: usize) {
        let done = report.count("transcript_records_written") + report.count("transcript_records_skipped");
        self.progress.step(&format!("{done} of {total} messages done"), None);
    }
}

/// Where the IDs of a conversation's messages come from.
#[derive(Clone, Copy, PartialEq)]
enum Ids {
    Logged,
    /// They are counted as hooks count them.
    Messages,
    /// The same, and the role `system` stands for a prompt.
    Episodes,
}

fn in_parts(
    input: &mut Input,
    conversation: &Conversation,
    source: Ids,
    size: Size,
    mut send: impl FnMut(&Part) -> Result<(), Failed>,
) -> Result<(), Failed> {
    let (mut part, mut ids, mut secrets) = (Part::default(), MessageIds::default(), PrivateWords::default());
    input.each(conversation, |mut message| {
        if source != Ids::Logged {
            let role = if source == Ids::Episodes {
                counted_role(message.role)
            } else {
                message.role
            };
            let Some(recorded) = ids.as_recorded(role, message.content) else {
                return Ok(());
            };
            (message.content, message.message_id) = recorded;
            if counted_role(message.role) == Role::User {
                secrets.note_secrets(&message.content);
            }
            message.content = crate::sharing::masked(message.role, &message.content, &secrets);
        }
        if part.ends_before(&message, size) {
            send_or_halve(&part, &mut send)?;
            part = part.next();
        }
        part.push(message);
        Ok(())
    })?;
    if part.messages.is_empty() {
        return Ok(());
    }
    send_or_halve(&part, &mut send)
}

/// Halves what is too large for a proxy, down to single messages.
fn send_or_halve(part: &Part, send: &mut dyn FnMut(&Part) -> Result<(), Failed>) -> Result<(), Failed> {
    match send(part) {
        Err(failed) if failed.is_too_large_for_proxy() && part.messages.len() > 1 => {
            let mut half = Part {
                first_position: part.first_position,
                ..Part::default()
            };
            for messages in part.messages.chunks(part.messages.len().div_ceil(2)) {
                messages.iter().for_each(|message| half.push(message.clone()));
                send_or_halve(&half, send)?;
                half = half.next();
            }
            Ok(())
        }
        other => other,
    }
}

/// Asks what storing one part would do.
fn check(sender: &Sender<'_>, scope: &Conversation, part: &Part) -> Result<Value, Failed> {
    let mut repeated = 0;
    loop {
        match call(sender, scope, part, true)? {
            Ok(answer) => return Ok(answer),
            Err((429, body)) if repeated < REPEATED_MAX && body["error_code"] != "quota_exceeded" => pause(&body)?,
            Err((status, body)) => return Err(Failed::refused(status, &body)),
        }
        repeated += 1;
    }
}

/// Stores one part, however many calls it takes.
fn store(sender: &Sender<'_>, scope: &Conversation, part: &Part, report: &mut Report) -> Result<(), Failed> {
    let (mut continued, mut repeated) = (0, 0);
    // Records that an unfinished call of this part stored or skipped: the next call skips them, which is no news.
    let mut seen = 0;
    loop {
        let refused = match call(sender, scope, part, false)? {
            Ok(answer) => {
                report.add(&answer);
                report.not_skipped(seen);
                return Ok(());
            }
            Err(refused) => refused,
        };
        let (status, body) = refused;
        let again = matches!(status, 429 | 503) && body["error_code"] != "quota_exceeded";
        let failed = || {
            let stored = report.count("transcript_records_written");
            let failed = Failed::refused(status, &body);
            if stored > 0 {
                failed.with("transcript_records_written", stored)
            } else {
                failed
            }
        };
        match body.get("details").filter(|_| again) {
            Some(done) if continued < CONTINUED_MAX => {
                continued += 1;
                let mut done = done.clone();
                if let Some(fields) = done.as_object_mut() {
                    // Counted by every call of a part; the last one tells.
                    fields.remove("assistant_blocks_skipped");
                }
                report.add(&done);
                report.not_skipped(seen);
                let number = |name: &str| done.get(name).and_then(Value::as_u64).unwrap_or(0);
                seen = number("transcript_records_written") + number("transcript_records_skipped");
            }
            None if again && repeated < REPEATED_MAX => {
                repeated += 1;
                pause(&body)?;
            }
            _ => return Err(failed()),
        }
    }
}

type Answer = Result<Value, (u16, Value)>;

fn call(sender: &Sender<'_>, scope: &Conversation, part: &Part, dry_run: bool) -> Result<Answer, Failed> {
    let path = format!(
        "{PATH}?first_position={}&tool_boundary_splits_blocks={}&dry_run={dry_run}",
        part.first_position, sender.tool_boundary_splits_blocks
    );
    let mut request = part.body(scope);
    if let Some(user) = sender.user {
        request["user_id"] = json!(user.as_str());
    }
    let (status, body) = sender
        .client
        .hand_off(&path, &request, sender.episodes)
        .or_else(|error| match ProxyResponse::of(&error) {
            // It is worth waiting for, like the gateway's own.
            Some(proxy) if proxy.cause == Cause::Outage => Ok((proxy.status, json!({"error": proxy.to_string()}))),
            Some(proxy) => Err(Failed::by_proxy(proxy)),
            None => Err(Failed::unreachable(&Failure::from_error(&error))),
        })?;
    Ok(
        if (200..300).contains(&status) && body["transcript_records_written"].is_u64() {
            Ok(body)
        } else {
            Err((status, body))
        },
    )
}

/// As long as the cluster asks for.
fn pause(body: &Value) -> Result<(), Failed> {
    let seconds = body.get("retry_after_s").and_then(Value::as_u64).unwrap_or(1);
    let wait = Duration::from_secs(seconds).min(PAUSE_MAX);
    crate::client::block_on(async {
        tokio::time::sleep(wait).await;
        Ok(())
    })
    .map_err(|error| Failed::internal(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lengths of the parts of messages that are given by role letter, each of `bytes` bytes.
    fn parts(letters: &str, bytes: usize, size: Size) -> Vec<usize> {
        let (mut lengths, mut part) = (Vec::new(), Part::default());
        for letter in letters.chars() {
            let message = Message {
                role: if letter == 'u' { Role::User } else { Role::Assistant },
                content: "x".repeat(bytes),
                timestamp: None,
                utc_offset_minutes: 0,
                message_id: String::new(),
            };
            if part.ends_before(&message, size) {
                lengths.push(part.messages.len());
                let next = part.next();
                assert_eq!(next.first_position, lengths.iter().sum::<usize>());
                part = next;
            }
            part.push(message);
        }
        lengths.push(part.messages.len());
        lengths
    }

    #[test]
    fn a_part_ends_before_a_user_message_if_it_can() {
        let size = Size {
            messages_good: 3,
            messages_most: 6,
            bytes_good: 30,
            bytes_most: 60,
        };
        assert_eq!(parts("uauaua", 1, size), [4, 2]);
        assert_eq!(parts("uuuuuuuua", 1, size), [6, 3]);
        assert_eq!(parts("uaaaaaaaa", 1, size), [6, 3]);
        assert_eq!(parts("uaua", 20, size), [2, 2]);
        assert_eq!(parts("uuu", 50, size), [1, 1, 1]);
        assert_eq!(parts("u", 100, size), [1]);
    }
}
