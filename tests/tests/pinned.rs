//! Responses that programs rely on. `pinned/requests.txt` is sent to a real server, and the responses must equal
//! `pinned/responses.jsonl` once ids, times and scores are masked. `UPDATE=1` records them; review the diff, in which
//! nothing may be removed or renamed.

use std::collections::HashMap;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::workspace::root;
use waggle_tests::world::{EMBED_ON_WRITE, World};

/// Fields whose values differ between runs or machines.
const MASKED: &str = "read_at next_cursor token_estimate score dense lexical similarity best_cosine bytes content_hash \
    receipt uri request_id key raw_api_key prefix key_id api_key_id token cluster_id joined_at applied_index \
    last_log_index term digest address placement_version upload_id access_count last_used_at fingerprint commit";

#[derive(Default)]
struct Mask(HashMap<String, usize>);

impl Mask {
    fn value(&mut self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.value(item)),
            Value::Object(fields) => {
                // It appears with the first usage flush, whenever that comes.
                if fields.contains_key("access_count") {
                    fields.shift_remove("last_used_at");
                }
                for (name, value) in fields {
                    match value {
                        Value::String(_) if MASKED.split(' ').any(|masked| masked == name) => *value = json!("<text>"),
                        Value::Number(_) if MASKED.split(' ').any(|masked| masked == name) => {
                            *value = json!("<number>")
                        }
                        _ => self.value(value),
                    }
                }
            }
            _ => {}
        }
    }

    /// Numbers UUIDs in order of appearance, and hides key ids and the dates and times of this run.
    fn text(&mut self, text: &str) -> String {
        let words = text.split_inclusive(|c: char| !(c.is_ascii_alphanumeric() || "-:._".contains(c)));
        let mut masked = String::new();
        for piece in words {
            let word = piece.trim_end_matches(|c: char| !c.is_ascii_alphanumeric());
            let next = self.0.len() + 1;
            match word.len() {
                36 if word.matches('-').count() == 4 => {
                    masked += &format!("<id{}>", self.0.entry(word.into()).or_insert(next))
                }
                24 if word.ends_with('Z') && !word.starts_with("2020") => masked += "<time>",
                10 if is_date(word) && !word.starts_with("2020") => masked += "<date>",
                20 if word.bytes().all(|byte| byte.is_ascii_hexdigit()) => masked += "<person>",
                8 if masked.ends_with('#') => masked += "<handle>",
                _ if word.starts_with("key:") => masked += "<key>",
                _ => masked += word,
            }
            masked += &piece[word.len()..];
        }
        masked
    }
}

fn is_date(word: &str) -> bool {
    word.replace(|c: char| c.is_ascii_digit(), "0") == "0000-00-00"
}

/// Replaces `$name/pointer$` with that part of an earlier response.
fn fill(line: &str, earlier: &HashMap<String, Value>) -> Result<String> {
    let parts = line.split('$').enumerate().map(|(number, part)| {
        if number % 2 == 0 {
            return Ok(part.to_owned());
        }
        let (name, pointer) = part.split_at(part.find('/').context("a reference has a pointer")?);
        let value = earlier[name].pointer(pointer).and_then(Value::as_str);
        Ok(value
            .with_context(|| format!("find {part} in {}", earlier[name]))?
            .to_owned())
    });
    parts.collect()
}

#[tokio::test]
async fn responses_are_as_recorded() -> Result<()> {
    let folder = root().join("tests/tests/pinned");
    let world = World::start_in(&[EMBED_ON_WRITE, ("WAGGLE__RAFT__DORMANT_AFTER", "0ms")])?;
    let key = world
        .new_tenant("acme", &["graph:read", "graph:write", "admin:read", "admin:write"])
        .await?;
    let client = world.client(&key)?;
    let (mut earlier, mut mask, mut responses) = (HashMap::new(), Mask::default(), Vec::new());
    let requests = std::fs::read_to_string(folder.join("requests.txt"))?;
    for line in requests
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let line = fill(line, &earlier)?;
        let words: Vec<&str> = line.splitn(4, ' ').collect();
        let (name, verb, target, body) = (words[0], words[1], words[2], words.get(3).copied().unwrap_or_default());
        while client.call("get_stats", json!({})).await?.structured["embedding_status"]["awaiting"] != 0 {
            tokio::task::yield_now().await;
        }
        let mut response = match verb {
            "tool" => client.call(target, serde_json::from_str(body)?).await?.structured,
            "text" => client.call(target, serde_json::from_str(body)?).await?.text.into(),
            "rpc" => client.rpc(target, serde_json::from_str(body)?).await?["result"].take(),
            method => {
                let is_admin = target.starts_with("/api/admin");
                let (base, key) = if is_admin {
                    (&world.dev.admin_url, &world.operator_key)
                } else {
                    (&world.base, &key)
                };
                let request = world
                    .http
                    .request(method.parse()?, format!("{base}{target}"))
                    .bearer_auth(key);
                let response = request.body(body.to_owned()).send().await?;
                let etag = response
                    .headers()
                    .get("etag")
                    .map(|tag| tag.to_str().map(str::to_owned))
                    .transpose()?;
                json!({"status": response.status().as_u16(), "etag": etag, "body": response.json::<Value>().await?})
            }
        };
        earlier.insert(name.to_owned(), response.clone());
        // The wording of an error is not pinned; its code, status and field are.
        for pointer in ["/error", "/body/error"] {
            response.pointer_mut(pointer).map(Value::take);
        }
        mask.value(&mut response);
        responses.push(json!([name, response]));
    }
    let file = folder.join("responses.jsonl");
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(
            &file,
            responses
                .iter()
                .map(|response| format!("{response}\n"))
                .collect::<String>(),
        )?;
    }
    let recorded = std::fs::read_to_string(file)?;
    ensure!(
        recorded.lines().count() == responses.len(),
        "the number of requests changed; record them with UPDATE=1"
    );
    let mut differences = Vec::new();
    for (recorded, response) in recorded.lines().zip(&responses) {
        compare(
            response[0].as_str().unwrap(),
            &serde_json::from_str::<Value>(recorded)?[1],
            &response[1],
            &mut differences,
        );
    }
    ensure!(differences.is_empty(), "{}", differences.join("\n"));
    world.stop()
}

fn compare(path: &str, recorded: &Value, actual: &Value, differences: &mut Vec<String>) {
    match (recorded, actual) {
        (Value::Object(old), Value::Object(new)) => {
            for name in old.keys().chain(new.keys().filter(|name| !old.contains_key(*name))) {
                let absent = json!("<absent>");
                let (old, new) = (old.get(name).unwrap_or(&absent), new.get(name).unwrap_or(&absent));
                compare(&format!("{path}/{name}"), old, new, differences);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (number, (old, new)) in old.iter().zip(new).enumerate() {
                compare(&format!("{path}/{number}"), old, new, differences);
            }
        }
        _ if recorded != actual => differences.push(format!("{path}: recorded {recorded}, got {actual}")),
        _ => {}
    }
}
