//! The tools by which an agent asks a person a question, or asks them to approve a plan.

use serde_json::Value;
use waggle_domain::base::kind::Role;

use super::{list, string};

const QUESTION_TOOLS: [&str; 5] = [
    "AskUserQuestion",
    "request_user_input",
    "ask_user",
    "ask_user_question",
    "question",
];
const PLAN_TOOL: &str = "ExitPlanMode";
const QUESTIONS_MAX: usize = 32;

pub(super) fn is_dialog(tool: &str) -> bool {
    tool == PLAN_TOOL || QUESTION_TOOLS.contains(&tool)
}

/// The plan as the agent's text, or the answers as the person's. `None` if nobody answered.
pub(super) fn outcome(tool: &str, arguments: &Value, output: &str, details: &Value) -> Option<(Role, String)> {
    if tool == PLAN_TOOL {
        // The person may have edited it.
        let plan = details["plan"].as_str().or(arguments["plan"].as_str())?;
        return Some((Role::Assistant, plan.to_owned()));
    }
    // Copilot CLI and an extension of Pi print the reply.
    if let Some(reply) = ["User wrote: ", "User responded: ", "User selected: "]
        .iter()
        .find_map(|start| output.strip_prefix(start))
    {
        let question = list(arguments, "questions").first().unwrap_or(arguments);
        return Some((Role::User, exchange(question, reply.trim())));
    }
    let printed: Value = serde_json::from_str(output).unwrap_or_default();
    let answers = details.get("answers").unwrap_or(&printed["answers"]);
    let questions = list(arguments, "questions").iter().take(QUESTIONS_MAX).enumerate();
    let answered: Vec<String> = questions
        .filter_map(|(index, question)| {
            let asked = string(question, "question");
            let answer = match answers {
                Value::Null => quoted_answer(output, asked)?.to_owned(),
                answers => words(answer_to(answers, index, question)?),
            };
            let remark = string(&details["annotations"][asked], "notes");
            let answer = format!("{answer}\n{remark}");
            (!answer.trim().is_empty()).then(|| exchange(question, answer.trim()))
        })
        .collect();
    (!answered.is_empty()).then(|| (Role::User, answered.join("\n\n")))
}

/// The agent's words are quoted, so that they never count as typed.
fn exchange(question: &Value, answer: &str) -> String {
    let chosen = list(question, "options")
        .iter()
        .filter(|option| string(option, "label") == answer.lines().next().unwrap_or_default());
    let quoted = std::iter::once(string(question, "question"))
        .chain(chosen.map(|option| string(option, "description")))
        .filter(|text| !text.trim().is_empty())
        .map(|text| format!("> {}\n", text.split_whitespace().collect::<Vec<_>>().join(" ")));
    quoted.chain([answer.to_owned()]).collect()
}

/// Clients list answers by the question's text, ID or position.
fn answer_to<'a>(answers: &'a Value, index: usize, question: &Value) -> Option<&'a Value> {
    match answers {
        Value::Array(items) if items.iter().any(|item| item["questionIndex"].is_number()) => {
            items.iter().find(|item| item["questionIndex"] == index)
        }
        Value::Array(items) => items.get(index),
        keyed => [string(question, "question"), string(question, "id"), &index.to_string()]
            .into_iter()
            .find_map(|key| keyed.get(key)),
    }
}

fn words(answer: &Value) -> String {
    let inner = ["answers", "answer", "selected"]
        .into_iter()
        .find_map(|name| answer.get(name).filter(|inner| !inner.is_null()));
    match inner.unwrap_or(answer) {
        Value::Array(items) => items.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", "),
        other => other.as_str().unwrap_or_default().to_owned(),
    }
}

/// Claude Code also prints the answers, as `"QUESTION"="ANSWER", "QUESTION"="ANSWER".`
fn quoted_answer<'a>(output: &'a str, question: &str) -> Option<&'a str> {
    let (_, rest) = output.split_once(&format!("\"{question}\"=\""))?;
    let before_next = rest
        .split_once("\"=\"")
        .and_then(|(up_to_next, _)| up_to_next.rsplit_once("\", \""));
    Some(before_next.or_else(|| rest.rsplit_once('"'))?.0)
}
