//! Converts the files of other products for clients that cannot, such as a browser. It works in memory, so that text which
//! redaction has not seen never reaches the disk unencrypted.

use std::io::{self, BufRead as _, Cursor, Seek, SeekFrom, Write};

use serde_json::{Value, json};
use waggle_domain::base::id::Principal;
use waggle_domain::base::time::Millis;
use waggle_formats::abhi::{self, Importer};
use waggle_formats::foreign::{self, Conversation, Detected, Format, Skipped};
use waggle_formats::text;

use super::source::Source;
use crate::fault::Fault;
use waggle_formats::handoff::{Ignored, Message, read_message};

/// Of the decoded text, and of what it is converted to.
const BYTES_MAX: u64 = 32 << 20;
/// Parsed JSON takes up to 600 bytes for an object or array, and 100 for a member.
const CONTAINERS_MAX: usize = 400_000;
const MEMBERS_MAX: usize = 2_000_000;
const SQLITE_MAGIC: &[u8] = b"SQLite format 3\0";

#[derive(Default)]
pub(crate) struct Options {
    /// The file's name without its ending, if that is one of Markdown.
    pub(crate) note: Option<String>,
    pub(crate) passphrase: Option<String>,
    /// The project below which each user of a mem0 export gets one.
    pub(crate) project: String,
    pub(crate) episodes: bool,
}

#[derive(Default)]
pub(crate) struct Conversion {
    /// `None` for a note, and for what the import route reads itself.
    pub(crate) format: Option<Format>,
    /// A file for the import route, with that route's `format`.
    pub(crate) file: Option<(&'static str, Vec<u8>)>,
    pub(crate) conversations: Vec<(Conversation, Vec<Message>)>,
    pub(crate) skipped: Vec<Skipped>,
    pub(crate) has_users: bool,
}

/// A buffer of at most [`BYTES_MAX`].
#[derive(Default)]
struct Buffer {
    bytes: Cursor<Vec<u8>>,
    overflowed: bool,
}

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.overflowed |= self.bytes.position() + bytes.len() as u64 > BYTES_MAX;
        if self.overflowed {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for Buffer {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.bytes.seek(position)
    }
}

fn buffered<T, E: std::fmt::Display>(fill: impl FnOnce(&mut Buffer) -> Result<T, E>) -> Result<(T, Vec<u8>), Fault> {
    let mut buffer = Buffer::default();
    match fill(&mut buffer) {
        _ if buffer.overflowed => Err(too_large(&format!("{} MiB of text", BYTES_MAX >> 20))),
        Ok(result) => Ok((result, buffer.bytes.into_inner())),
        Err(error) => Err(unreadable(error)),
    }
}

fn too_large(limit: &str) -> Fault {
    Fault::new(
        "payload_too_large",
        format!("the gateway converts at most {limit}; use `waggle import`"),
    )
}

fn check_values(text: &[u8]) -> Result<(), Fault> {
    let (mut containers, mut members, mut is_quoted, mut is_escaped) = (0, 0, false, false);
    for byte in text {
        match byte {
            b'\n' => (is_quoted, is_escaped) = (false, false),
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = is_quoted,
            b'"' => is_quoted = !is_quoted,
            b'{' | b'[' if !is_quoted => containers += 1,
            b',' if !is_quoted => members += 1,
            _ => {}
        }
    }
    if containers > CONTAINERS_MAX || members > MEMBERS_MAX {
        return Err(too_large(&format!(
            "{CONTAINERS_MAX} JSON objects and {MEMBERS_MAX} values"
        )));
    }
    Ok(())
}

fn unreadable(error: impl std::fmt::Display) -> Fault {
    Fault::validation("content", format!("the file cannot be read: {error}"))
}

/// Blocks.
pub(crate) fn convert(source: &Source, options: &Options, now: Millis) -> Result<Conversion, Fault> {
    let (note, passphrase) = (options.note.as_deref(), options.passphrase.as_deref());
    let (magic, input) = (source.beginning(16)?, source.open()?);
    if magic == SQLITE_MAGIC {
        return Err(Fault::validation(
            "content",
            "the file is an SQLite database; use `waggle import`",
        ));
    }
    let is_archive = magic.starts_with(b"PK\x03\x04") || magic.starts_with(&abhi::MAGIC);
    if is_archive && abhi::is_encrypted(source.open()?) {
        let passphrase =
            passphrase.ok_or_else(|| Fault::validation("passphrase", "the file is encrypted; give its passphrase"))?;
        let ((), plain) = buffered(|out| abhi::decrypt(input, passphrase, out).map(drop))?;
        return Ok(Conversion {
            file: Some(("backup", plain)),
            ..Conversion::default()
        });
    }
    let ((), text) = if is_archive {
        buffered(|out| foreign::unpack_chatgpt(input, out).map(drop))?
    } else {
        buffered(|out| text::copy(input, out))?
    };
    let mut text = Cursor::new(foreign::unquoted(Cursor::new(&text)).map_or(text, String::into_bytes));
    check_values(text.get_ref())?;
    let detected = foreign::detect(&mut text);
    let is_log = matches!(&detected, Ok(Some(detected)) if detected.format.is_client_log());
    if let Some(name) = note.filter(|_| !is_log) {
        let vault = json!({format!("{name}.md"): String::from_utf8_lossy(text.get_ref())});
        return Ok(Conversion {
            file: Some(("vault", vault.to_string().into_bytes())),
            ..Conversion::default()
        });
    }
    match detected.map_err(unreadable)? {
        Some(detected) if detected.format != Format::Backup => convert_text(text, detected, options, now),
        _ => Ok(Conversion {
            file: (!is_archive).then(|| ("auto", text.into_inner())),
            ..Conversion::default()
        }),
    }
}

fn convert_text(
    mut text: Cursor<Vec<u8>>,
    detected: Detected,
    options: &Options,
    now: Millis,
) -> Result<Conversion, Fault> {
    let mut conversion = Conversion {
        format: Some(detected.format),
        ..Conversion::default()
    };
    if detected.format.is_conversation() {
        let ((conversations, skipped), lines) = buffered(|out| {
            if options.episodes {
                foreign::convert_episodes(&mut text, detected, now, out, foreign::PromptAuthor::Detected)
            } else {
                foreign::convert_conversations(&mut text, detected, now, out)
            }
        })?;
        conversion.skipped.push(skipped);
        let mut lines = Cursor::new(lines);
        for conversation in conversations {
            lines.set_position(conversation.offset);
            let messages = (&mut lines)
                .lines()
                .take(conversation.count)
                .enumerate()
                .map(|(index, line)| {
                    let value: Value = serde_json::from_str(&line.map_err(unreadable)?).map_err(unreadable)?;
                    read_message(index, &value, now, &mut Ignored::default()).map_err(|problem| unreadable(problem.why))
                });
            let messages = messages.collect::<Result<_, Fault>>()?;
            conversion.conversations.push((conversation, messages));
        }
    }
    if !detected.format.is_conversation() || detected.format == Format::Letta {
        let importer = Importer {
            author: Principal("file".to_owned()),
            at: now,
        };
        let application =
            foreign::application_of_users(&mut text, detected, Some(&options.project)).map_err(unreadable)?;
        conversion.has_users = application.is_some();
        let (skipped, backup) =
            buffered(|out| foreign::convert_memories(&mut text, detected, &importer, application, out))?;
        conversion.skipped.push(skipped);
        conversion.file = Some(("backup", backup));
    }
    Ok(conversion)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(bytes: Vec<u8>) -> Result<Conversion, Fault> {
        convert(&Source::Inline(bytes.into()), &Options::default(), Millis(0))
    }

    #[test]
    fn too_much_text_and_a_database_are_sent_to_the_cli() {
        for (bytes, code) in [
            (vec![b' '; BYTES_MAX as usize + 1], "payload_too_large"),
            (b"{},".repeat(CONTAINERS_MAX + 1), "payload_too_large"),
            (SQLITE_MAGIC.to_vec(), "validation_failed"),
        ] {
            let fault = converted(bytes).err().unwrap();
            assert_eq!((fault.code, fault.text().contains("waggle import")), (code, true));
        }
    }
}
