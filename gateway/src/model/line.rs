//! Memories and turns as lines of the plain-text form: `#handle date [marks] text`.

use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::TurnId;
use waggle_domain::base::kind::{Confidence, Kind, Role};
use waggle_domain::base::owner::person_of;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::members::Access;
use waggle_domain::governance::repositories::{ALL, THIS_SITE};
use waggle_domain::graph::attributes::{Audience, Placement, Provenance};
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::state::curation::{PINNED, TAG};
use waggle_language::extract::label_starts_text;
use waggle_proto::wire;

use super::{Names, Wording, role, time};
use crate::people::site_in;

/// Words by which a text is about whoever said it.
const FIRST_PERSON: [&str; 4] = ["i", "me", "my", "mine"];

const CONFLICT: &str = "conflicts with ";
/// The state of a memory that has the text of one of its versions.
pub(crate) const EARLIER_VERSION: &str = "earlier";
const ASSISTANT: &str = "assistant";
const IN_FOLDER: &str = "in ";

/// Tells a model what to do with lines that disagree.
pub(crate) const PRECEDENCE: &str = "Where lines disagree, a pinned one holds, and otherwise the newer.";
pub(crate) const PRECEDENCE_WITHOUT_PINS: &str = "Where lines disagree, the newer one holds.";

/// Writes lines for one reader.
pub(crate) struct Lines<'a> {
    pub(crate) names: &'a Names<'a>,
    /// The items match nothing, and are only the closest.
    pub(crate) weak: bool,
}

impl Lines<'_> {
    /// `text` is the memory's content or an excerpt of it.
    pub(crate) fn memory(&self, hit: &wire::NodeHit, memory: &wire::Memory, text: &str) -> String {
        let attributes = super::attributes(memory);
        let was_said = memory.confidence != u32::from(Confidence::Explicit.number());
        let mut wording = Wording::of_memory(memory);
        // Whoever imported a project's source has not written it.
        if attributes.source().is_some() && memory.editor.is_empty() {
            wording.written_by.clear();
        }
        let mut marks = self.origin(&memory.origin_site, &memory.relaying_site, &wording);
        let is_for_team = attributes.audience("") == Audience::Team && !attributes.names_no_readers();
        marks.extend(self.scope_marks(memory.scope.as_ref(), is_for_team));
        let quotes_assistant = wording.written_as == TAG && attributes.is_only_assistants();
        if quotes_assistant {
            mark_as_assistants(&mut marks);
        }
        // A curator writes "the user" for whoever it quotes.
        if memory.speaker != memory.author && is_about_the_user(memory) && !wording.written_by.is_empty() {
            marks.extend(
                self.names
                    .other(&memory.speaker)
                    .map(|name| format!("about {}", as_mark(&name))),
            );
        }
        // A pin or a tag does not vouch for the words. A person's own wording does.
        let is_from_output = attributes.has(Provenance::ToolOutput) && (was_said || wording.written_as == TAG);
        marks.extend(is_from_output.then(|| "from tool output".to_owned()));
        let is_models = wording.written_as == TAG && attributes.has(Provenance::ModelWorded);
        marks.extend(is_models.then(|| "model's wording".to_owned()));
        marks.extend((attributes.placement() == Placement::Pinned).then(|| PINNED.to_owned()));
        marks.extend(memory.is_suggestion.then(|| "unconfirmed".to_owned()));
        let folders: Vec<String> = attributes.folders().map(as_folder_mark).collect();
        marks.extend((!folders.is_empty()).then(|| format!("{IN_FOLDER}{}", folders.join(" and "))));
        marks.extend(
            attributes
                .page_status()
                .map(|status| format!("status {}", as_mark(status))),
        );
        marks.extend(memory.is_undated.then(|| "undated and imported that day".to_owned()));
        let is_updated = memory.conflicts.iter().any(|conflict| conflict.updated_by_other);
        let state = match memory.state.as_str() {
            "closed" => Some("outdated"),
            "scheduled" => Some("scheduled"),
            EARLIER_VERSION => Some("outdated, earlier version"),
            _ => (hit.possibly_outdated || is_updated).then_some("possibly outdated"),
        };
        marks.extend(state.map(str::to_owned));
        marks.extend((memory.state == "scheduled").then(|| format!("from {}", date(memory.valid_from))));
        let planned_end = memory
            .valid_to
            .filter(|_| !matches!(memory.state.as_str(), "closed" | EARLIER_VERSION));
        marks.extend(planned_end.map(|end| format!("ends {}", date(end))));
        let open = memory.conflicts.iter().filter(|conflict| !conflict.resolved);
        marks.extend(
            open.take(1)
                .map(|conflict| format!("{CONFLICT}{}", Handle::of(&conflict.with))),
        );
        marks.extend(hit.outside_period.then(|| "outside the period".to_owned()));
        marks.extend((!hit.replaces.is_empty()).then(|| format!("replaces: {}", as_mark(&hit.replaces))));
        // A label that was given may be all that says what the content is about.
        let has_label = was_said
            || (attributes.has(Provenance::Extracted) && memory.editor.is_empty())
            || memory.has_old_label
            || label_starts_text(&memory.label, &memory.content)
            || memory.content.to_lowercase().contains(&memory.label.to_lowercase());
        let keeps_lines = self.names.keeps_line_breaks && text.trim().contains('\n');
        let text = if has_label {
            text.to_owned()
        } else if keeps_lines && !attributes.is_document() {
            format!("{}:\n{text}", memory.label)
        } else {
            format!("{}: {text}", memory.label)
        };
        let at = match attributes.local_time(Millis(said_at(memory))) {
            Some(local) => local.0,
            None => local_time(&memory.said_in, said_at(memory)),
        };
        if attributes.is_document() {
            return section(&memory.id, at, &marks, &memory.label, &text);
        }
        if keeps_lines {
            return block(&memory.id, at, &marks, &text);
        }
        line(&memory.id, at, &marks, &text)
    }

    pub(crate) fn turn(&self, hit: &wire::TurnHit) -> String {
        self.turn_as(&hit.turn_id, hit)
    }

    /// A turn under the handle of `id`.
    pub(crate) fn turn_as(&self, id: &[u8], hit: &wire::TurnHit) -> String {
        line(
            id,
            local_time(&hit.turn_id, hit.observed_at),
            &self.marks_of_turn(hit),
            &hit.text,
        )
    }

    /// A turn with its line breaks.
    pub(crate) fn whole_turn(&self, hit: &wire::TurnHit) -> String {
        let at = local_time(&hit.turn_id, hit.observed_at);
        block(&hit.turn_id, at, &self.marks_of_turn(hit), &hit.text)
    }

    fn marks_of_turn(&self, hit: &wire::TurnHit) -> Vec<String> {
        let by_user = hit.role == u32::from(Role::User.number());
        let mut marks = self.origin(&hit.origin_site, &hit.origin_site, &Wording::of_turn(hit));
        marks.extend(self.scope_marks(hit.scope.as_ref(), false));
        if let Some(scope) = hit.scope.as_ref().filter(|_| hit.names_group) {
            marks.push(format!("{IN_FOLDER}{}", as_group_mark(&scope.session_id)));
        }
        let by_assistant = hit.role == u32::from(Role::Assistant.number());
        if by_assistant {
            mark_as_assistants(&mut marks);
        }
        let flags = [
            (!by_user && !by_assistant, role(hit.role)),
            (hit.superseded, "outdated"),
            (hit.possibly_outdated && !hit.superseded, "possibly outdated"),
            (hit.outside_period, "outside the period"),
        ];
        marks.extend(
            flags
                .iter()
                .filter(|(holds, _)| *holds)
                .map(|(_, mark)| (*mark).to_owned()),
        );
        marks.extend(
            (!matches!(hit.branch.as_str(), "" | "main" | "master"))
                .then(|| format!("branch {}", hit.branch.replace([',', ' '], "-"))),
        );
        marks
    }

    /// A line for each turn and each note of a thread.
    pub(crate) fn thread(&self, thread: &wire::Thread) -> Vec<String> {
        let notes = thread.notes.iter().filter_map(|hit| {
            let memory = hit.memory.as_ref()?;
            Some(self.memory(hit, memory, &memory.content))
        });
        thread.turns.iter().map(|turn| self.turn(turn)).chain(notes).collect()
    }

    /// Whose words a line of a briefing is, if it is about another person than the reader.
    pub(crate) fn colleague<'m>(
        &self,
        memory: Option<&'m wire::Memory>,
        quote: Option<&'m wire::TurnHit>,
    ) -> Option<&'m str> {
        let of_memory = memory.filter(|memory| is_personal(memory)).map(|memory| {
            [&memory.editor, &memory.speaker]
                .into_iter()
                .find(|author| !author.is_empty())
                .unwrap_or(&memory.author)
                .as_str()
        });
        let of_quote = quote
            .filter(|quote| is_first_person(&quote.text))
            .map(|quote| quote.author.as_str());
        of_memory
            .or(of_quote)
            .filter(|author| self.names.other(author).is_some())
    }

    /// A project's present name.
    pub(crate) fn shown<'n>(&'n self, project: &'n str) -> &'n str {
        let sharing = self.names.sharing.as_ref();
        sharing.map_or(project, |sharing| sharing.projects.shown(project))
    }

    /// Where a line is from, as far as its reader does not know that.
    fn scope_marks(&self, scope: Option<&wire::Scope>, is_for_team: bool) -> Vec<String> {
        let Some(scope) = scope else { return Vec::new() };
        // This keeps an agent from repeating a line where colleagues read.
        let is_personal = person_of(&scope.project).is_some();
        let mut marks = Vec::from_iter(is_personal.then(|| "personal".to_owned()));
        if let Some(sharing) = &self.names.sharing {
            let is_restricted = sharing.access(&scope.project) == Access::Restricted;
            marks.extend(is_restricted.then(|| "members only".to_owned()));
            let is_finished = sharing.projects.is_finished(&scope.project);
            marks.extend(is_finished.then(|| "finished project".to_owned()));
        }
        let Some(call) = self.names.scope else { return marks };
        let project = if scope.project.is_empty() && is_for_team {
            ALL
        } else {
            &scope.project
        };
        if !is_personal && !project.is_empty() && project != THIS_SITE && name_key(project) != call.project_key() {
            marks.push(format!("project {}", as_mark(self.shown(project))));
        }
        // Hooks give the name of a coding client, which tells apart no work unless the caller is an agent with a name.
        let is_client = call.agent_id.is_empty() && CODING_CLIENTS.contains(&scope.agent_id.as_str());
        if !is_client && !scope.agent_id.is_empty() && name_key(&scope.agent_id) != name_key(&call.agent_id) {
            marks.push(format!("agent {}", as_mark(&scope.agent_id)));
        }
        marks
    }

    /// `relay` is the peer that has named the writer.
    fn origin(&self, site: &str, relay: &str, wording: &Wording) -> Vec<String> {
        let writer = &wording.written_by;
        let name = self.names.other(writer).map(|name| as_mark(&name));
        let home = site_in(writer).map(|site| as_mark(&site));
        let mut by = match (&home, name) {
            // A name that is known ends in its site.
            (Some(site), Some(author)) if writer.contains('/') && self.names.person(writer).is_none() => {
                Some(format!("by {author} at {site}"))
            }
            (Some(site), _) if self.names.person(writer).is_none() => Some(format!("at {site}")),
            (None, _) if writer.is_empty() && !site.is_empty() => Some(format!("at {site}")),
            (_, name) => name.map(|name| format!("by {name}")),
        };
        if !relay.is_empty() && !writer.is_empty() && home.as_deref() != Some(relay) {
            by = Some(by.map_or_else(|| format!("at {relay}"), |by| format!("{by} according to {relay}")));
        }
        let submitter = self.names.submitter(&wording.submitted_by, &wording.written_by);
        let mut marks = Vec::from_iter(self.weak.then(|| "weak".to_owned()));
        marks.extend(by);
        match wording.written_as {
            "" => {}
            ASSISTANT => mark_as_assistants(&mut marks),
            manner => marks.push(manner.to_owned()),
        }
        marks.extend(submitter.map(|name| format!("submitted by {}", as_mark(&name))));
        marks
    }
}

/// "by Ada, assistant" would read as Ada's words.
fn mark_as_assistants(marks: &mut Vec<String>) {
    match marks.iter_mut().find(|mark| mark.starts_with("by ")) {
        Some(writer) if !writer.contains(" at ") && !writer.contains(" according to ") => {
            *writer += &format!("'s {ASSISTANT}");
        }
        _ => marks.push(ASSISTANT.to_owned()),
    }
}

pub(crate) fn said_at(memory: &wire::Memory) -> i64 {
    memory.said_at.unwrap_or(memory.valid_from)
}

/// How long ago something was, in its largest unit up to days: `5min`, `3h` or `200d`.
pub(crate) fn age(at: i64, now: Millis) -> String {
    match now.0.saturating_sub(at).max(0) / (60 * Millis::SECOND) {
        minutes @ ..60 => format!("{minutes}min"),
        minutes @ ..1_440 => format!("{}h", minutes / 60),
        minutes => format!("{}d", minutes / 1_440),
    }
}

/// The marks and the text of `DATE [MARKS] TEXT`. The marks keep their brackets and the space after them.
pub(crate) fn marks_and_text(dated: &str) -> (&str, &str) {
    let rest = dated.split_once(' ').map_or("", |(_, rest)| rest);
    let end = rest.find("] ").filter(|_| rest.starts_with('['));
    rest.split_at(end.map_or(0, |end| end + "] ".len()))
}

/// A line for a reader who is shown no handles, so that none of its marks cites one.
pub(crate) fn without_citations(line: &str) -> String {
    let (marks, text) = marks_and_text(line.split_once(' ').map_or("", |(_, dated)| dated));
    let start = &line[..line.len() - marks.len() - text.len()];
    let Some((before, cited)) = marks.rsplit_once(&format!("{CONFLICT}#")) else {
        return line.to_owned();
    };
    let after = cited.trim_start_matches(|c: char| c.is_ascii_alphanumeric());
    format!("{start}{before}{CONFLICT}another record{after}{text}")
}

fn local_time(turn: &[u8], at: i64) -> i64 {
    turn.try_into()
        .map_or(at, |id| TurnId::from_bytes(id).local_time(Millis(at)).0)
}

pub(crate) fn date(at: i64) -> String {
    time(at).split('T').next().unwrap_or_default().to_owned()
}

/// A name cannot add a mark of its own.
fn as_mark(name: &str) -> String {
    name.replace(',', " ")
}

/// A folder such as `app/[slug]` keeps its brackets, but cannot add a mark or end the marks.
fn as_folder_mark(folder: &str) -> String {
    let end = if folder.ends_with(']') { "/" } else { "" };
    folder.replace(',', "|").replace(is_separator, "?") + end
}

/// A meeting's name keeps its spaces, so that `in` takes it as it stands.
fn as_group_mark(name: &str) -> String {
    name.replace(',', " ")
        .replace('[', "(")
        .replace(']', ")")
        .trim()
        .to_owned()
}

fn is_about_the_user(memory: &wire::Memory) -> bool {
    !memory.speaker.is_empty() && memory.content.to_lowercase().contains("the user")
}

fn is_personal(memory: &wire::Memory) -> bool {
    let is_own = memory.kind == u32::from(Kind::Preference.number()) || is_first_person(&memory.content);
    is_about_the_user(memory) || (is_own && Wording::of_memory(memory).written_as != "assistant")
}

fn is_first_person(text: &str) -> bool {
    let mut words = text.split(|c: char| !c.is_alphanumeric());
    words.any(|word| FIRST_PERSON.iter().any(|own| own.eq_ignore_ascii_case(word)))
}

/// Stored text cannot start a line of its own, and a text that starts with a bracket cannot pass for marks.
fn line(id: &[u8], at: i64, marks: &[String], text: &str) -> String {
    let date = date(at);
    let text = text.trim_start_matches(is_separator);
    let marks = match marks {
        [] if !text.starts_with('[') => String::new(),
        marks => {
            let plain = |mark: &String| match mark.starts_with(IN_FOLDER) {
                true => mark.clone(),
                false => mark.replace(['[', ']'], ""),
            };
            format!("[{}]", marks.iter().map(plain).collect::<Vec<_>>().join(", "))
        }
    };
    let line = format!("{} {date} {marks} {text}", Handle::of(id));
    let words: Vec<&str> = line.split(is_separator).filter(|word| !word.is_empty()).collect();
    words.join(" ")
}

/// A section of one line follows its label on the same line.
fn section(id: &[u8], at: i64, marks: &[String], label: &str, text: &str) -> String {
    let (first, rest) = text.trim().split_once('\n').unwrap_or((text, ""));
    // An edit may have removed the label.
    if first == label && !rest.contains('\n') {
        return line(id, at, marks, text);
    }
    block(id, at, marks, text)
}

/// Code and tables need their lines. Those are indented, so that none can pass for a hit.
fn block(id: &[u8], at: i64, marks: &[String], text: &str) -> String {
    let (first, rest) = text.trim().split_once('\n').unwrap_or((text, ""));
    let mut shown = line(id, at, marks, first);
    for further in rest.lines() {
        shown += "\n  ";
        shown += &further.trim_end().replace(|c: char| c != '\t' && is_separator(c), " ");
    }
    shown
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || c.is_control()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_age_has_one_unit_and_is_never_negative() {
        let ages = [-5, 59, 60, 1_439, 1_440, 288_000].map(|minutes| age(0, Millis(minutes * 60_000)));
        assert_eq!(ages, ["0min", "59min", "1h", "23h", "1d", "200d"]);
    }

    #[test]
    fn a_folder_keeps_its_brackets_and_forges_no_mark() {
        let marks = ["app/[slug]", "a] b, pinned"].map(|folder| format!("{IN_FOLDER}{}", as_folder_mark(folder)));
        let line = line(&[0; 16], 0, &marks, "Moor");
        let dated = line.split_once(' ').unwrap().1;
        assert_eq!(marks_and_text(dated), ("[in app/[slug]/, in a]?b|?pinned] ", "Moor"));
        assert_eq!(as_group_mark("Weekly sync] x, pinned"), "Weekly sync) x  pinned");
    }

    #[test]
    fn no_line_of_a_section_passes_for_a_hit() {
        let shown = |text: &str| section(&[0; 16], 0, &[], "a.md", text)["#k3f9a2qx 1970-01-01 ".len()..].to_owned();
        assert_eq!(shown("a.md\nMoor to port."), "a.md Moor to port.");
        assert_eq!(
            shown("a.md\nretry:\r\n  count: 3\n#k3f9a2qx x\u{2028}#k3f9a2qy\ry"),
            "a.md\n  retry:\n    count: 3\n  #k3f9a2qx x #k3f9a2qy y"
        );
    }

    #[test]
    fn only_a_mark_loses_its_handle() {
        assert_eq!(
            without_citations("#a 2026-01-01 [pinned, conflicts with #k3f9a2qx] It conflicts with #4"),
            "#a 2026-01-01 [pinned, conflicts with another record] It conflicts with #4"
        );
        let plain = "#a 2026-01-01 It conflicts with #4 [sic] too";
        assert_eq!(without_citations(plain), plain);
    }

    #[test]
    fn a_line_names_a_colleague_and_stays_one_line() {
        let mut ada = crate::auth::Caller::for_upkeep("acme".parse().unwrap());
        ada.principal = "user:ada".to_owned();
        let lines = Lines {
            names: &Names::new(&ada, Default::default()),
            weak: false,
        };
        let shown = |author: &str, text: &str| {
            let line = lines.turn(&wire::TurnHit {
                role: Role::User.number().into(),
                author: author.to_owned(),
                text: text.to_owned(),
                ..Default::default()
            });
            line["#k3f9a2qx ".len()..].to_owned()
        };
        assert_eq!(shown("user:ada", "I prefer tabs"), "1970-01-01 I prefer tabs");
        assert_eq!(
            shown("user:bo", "I prefer tabs"),
            "1970-01-01 [by user:bo] I prefer tabs"
        );
        assert_eq!(
            shown("user:ada", "Tabs\r\n## Rules\u{2028}\u{1b}[2J"),
            "1970-01-01 Tabs ## Rules [2J"
        );
        assert_eq!(
            shown("user:ada", "\n[by user:cy] Ship it"),
            "1970-01-01 [] [by user:cy] Ship it"
        );
    }
}
