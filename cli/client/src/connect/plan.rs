//! From what a client's file says to what it shall say. Nothing here writes.

use std::path::Path;

use serde_json::Value;

use super::clients::Client;
use super::malformed::Malformed;
use super::target::{Bridge, Target, Way};

/// How a client stands to a gateway.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// No sign of the program.
    NotInstalled,
    /// Installed, without an entry of ours.
    Absent,
    /// Has our entry, with this address.
    Connected,
    /// Has an entry of our name that says something else.
    Differs,
    /// The file cannot be read as what it should be.
    Unreadable,
    /// Nothing can be seen from here: it is set up inside the program.
    ByHand,
}

impl State {
    pub(crate) fn word(&self) -> &'static str {
        match self {
            Self::NotInstalled => "not installed",
            Self::Absent => "absent",
            Self::Connected => "connected",
            Self::Differs => "differs",
            Self::Unreadable => "unreadable",
            Self::ByHand => "by hand",
        }
    }
}

/// The state of a file that exists, whichever way the client was connected.
pub(crate) fn state(client: &Client, target: &Target, text: &str) -> Result<State, Malformed> {
    let mut found = false;
    for way in [Way::Reference, Way::KeyInFile, Way::Bridge] {
        let target = Target { way, ..target.clone() };
        let entry = client.entry(&target, text);
        if entry.holds_in(text)? {
            return Ok(State::Connected);
        }
        found |= entry.place.read(text)?.is_some();
    }
    Ok(if found { State::Differs } else { State::Absent })
}

/// The options with which `connect` wrote a file's entry for this gateway, whichever they were. `None` if it did not, or if a
/// file that the entry needs is gone.
pub(crate) fn as_written(client: &Client, gateway: &Target, text: &str) -> Option<Target> {
    let entry = client.entry(gateway, text).place.read(text).ok()??;
    let mut strings = Vec::new();
    collect_strings(&entry, &mut strings);
    let url = strings
        .iter()
        .find(|one| base_of(one).is_some() && base_of(one) == base_of(&gateway.url))?;
    let mut target = Target {
        url: url.clone(),
        key: None,
        ..gateway.clone()
    };

    let mut command = Vec::new();
    collect_strings(&entry["command"], &mut command);
    collect_strings(&entry["args"], &mut command);
    if let [program, arguments @ ..] = command.as_slice()
        && arguments.first().is_some_and(|verb| verb == "mcp")
    {
        if command
            .iter()
            .map(Path::new)
            .any(|file| file.is_absolute() && !file.exists())
        {
            return None;
        }
        target.way = Way::Bridge;
        target.bridge = Bridge {
            program: program.clone(),
            arguments: arguments.to_vec(),
        };
    }
    // Each client has its own way to name a variable, so every word is tried.
    for word in strings
        .iter()
        .flat_map(|one| one.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'))
    {
        if matches!(state(client, &target, text), Ok(State::Connected)) {
            break;
        }
        word.clone_into(&mut target.variable);
    }
    matches!(state(client, &target, text), Ok(State::Connected)).then_some(target)
}

/// The gateway's address in that of one of its MCP endpoints.
fn base_of(url: &str) -> Option<&str> {
    let (base, _) = url.rsplit_once("/mcp")?;
    Some(base.strip_suffix("/k").unwrap_or(base))
}

fn collect_strings(value: &Value, all: &mut Vec<String>) {
    match value {
        Value::String(text) => all.push(text.clone()),
        Value::Array(items) => items.iter().for_each(|item| collect_strings(item, all)),
        Value::Object(fields) => fields.values().for_each(|field| collect_strings(field, all)),
        _ => {}
    }
}

/// The text with our entry; the same text when it says so already.
pub(crate) fn connect(client: &Client, target: &Target, text: &str) -> Result<String, Malformed> {
    let entry = client.entry(target, text);
    if entry.holds_in(text)? {
        return Ok(text.to_owned());
    }
    entry.write(text)
}

/// What disconnecting makes of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Removal {
    /// There is no entry of ours.
    Nothing,
    /// The file shall say this.
    Text(String),
    /// The file was made by connecting and holds nothing else.
    Delete,
}

/// Takes our entry out. If the file is, byte for byte, what connecting made of one of its backups (newest first), that
/// backup is the answer; else the entry alone is cut out.
pub(crate) fn disconnect(
    client: &Client,
    target: &Target,
    text: &str,
    backups: &[String],
) -> Result<Removal, Malformed> {
    let mut entry = client.entry(target, text);
    let Some(found) = entry.place.read(text)? else {
        return Ok(Removal::Nothing);
    };
    entry.value = found;
    // A backup of a disconnect holds the entry itself and says nothing about the time before it.
    let earlier: Vec<&String> = backups
        .iter()
        .filter(|before| matches!(entry.place.read(before), Ok(None)))
        .collect();
    if let Some(before) = earlier
        .iter()
        .find(|before| remade(&entry, before).as_deref() == Some(text))
    {
        return Ok(Removal::Text((*before).clone()));
    }
    if remade(&entry, "").as_deref() == Some(text) {
        return Ok(Removal::Delete);
    }
    let before = earlier.first().map(|before| before.as_str());
    Ok(Removal::Text(entry.remove(text, before)?))
}

/// What connecting would have made of a text.
fn remade(entry: &super::entry::Entry, before: &str) -> Option<String> {
    entry.write(before).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(url: &str, variable: &str, way: Way) -> Target {
        let arguments = ["mcp", "--url", url, "--key-file", variable]
            .map(str::to_owned)
            .to_vec();
        Target {
            url: url.to_owned(),
            variable: variable.to_owned(),
            key: Some(format!("wg_{variable}")),
            way,
            bridge: Bridge {
                program: "waggle".to_owned(),
                arguments,
            },
        }
    }

    #[test]
    fn every_entry_that_connect_writes_is_recognised_for_its_gateway_alone() {
        for client in super::super::clients::ALL {
            for way in [Way::Reference, Way::KeyInFile, Way::Bridge] {
                for path in ["/mcp", "/mcp/agent", "/k/mcp/core"] {
                    let text = connect(client, &target(&format!("https://a.test{path}"), "OWN", way), "").unwrap();
                    for (url, is_its) in [("https://a.test/mcp", true), ("https://b.test/mcp", false)] {
                        assert_eq!(
                            as_written(client, &target(url, "WAGGLE_KEY", Way::Reference), &text).is_some(),
                            is_its,
                            "{text}"
                        );
                    }
                }
            }
        }
    }
}
