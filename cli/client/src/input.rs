//! Text that a command takes from standard input, and the questions that it asks at a terminal.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, IsTerminal as _, Read};

use anyhow::{Context as _, Result};
use waggle_domain::base::encoding::{LineEndings, decode};

use crate::failure::{self, Failure};

/// As an argument, it stands for standard input.
pub const STDIN: &str = "-";

/// An argument's text, or for `-` that of standard input without the line break at its end.
pub(crate) fn text_or_stdin(argument: &str, bytes_max: usize) -> Result<String> {
    if argument != STDIN {
        return Ok(argument.to_owned());
    }
    let text = read_text(io::stdin(), "standard input", bytes_max)?;
    Ok(text.trim_end_matches(['\n', '\r']).to_owned())
}

/// Reads UTF-8 or UTF-16 without its byte order mark.
pub fn read_text(input: impl Read, name: &str, bytes_max: usize) -> Result<String> {
    let mut bytes = Vec::new();
    let read = input.take(bytes_max as u64 + 1).read_to_end(&mut bytes);
    let refused = |why: String| Failure::new(failure::USAGE, format!("{name} {why}"));
    if read.with_context(|| format!("read {name}"))? > bytes_max {
        return Err(refused(format!("is larger than {bytes_max} bytes")).into());
    }
    Ok(decode(&bytes, LineEndings::Keep).map_err(|error| refused(format!("cannot be read: {error}")))?)
}

/// A person who can be asked before something that cannot be undone.
pub(crate) struct Terminal(Option<File>);

impl Terminal {
    /// `None` in a script. If standard input carries the command's data, the answer comes from the terminal itself.
    pub(crate) fn find(reads_stdin: bool) -> Option<Self> {
        if !io::stderr().is_terminal() {
            return None;
        }
        if io::stdin().is_terminal() {
            return Some(Self(None));
        }
        let device = File::open("/dev/tty").ok().filter(|_| reads_stdin)?;
        Some(Self(Some(device)))
    }

    /// The end of the input means no.
    pub(crate) fn agrees(&self, question: &str) -> bool {
        let Some(device) = &self.0 else {
            return crate::output::agrees(question);
        };
        eprint!("{question}");
        let mut answer = String::new();
        let read = BufReader::new(device).read_line(&mut answer);
        read.is_ok() && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
    }
}
