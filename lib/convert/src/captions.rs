//! Reads a meeting's WebVTT file as what each speaker said.

use anydoc::model::{Block, Document, Inline};

use crate::report::Error;

const NAME_BYTES_MAX: usize = 80;

struct Cue {
    speaker: String,
    text: String,
}

pub(crate) fn read(text: &str) -> Result<Document, Error> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    if !text.trim_start().starts_with("WEBVTT") {
        return Err(Error::Damaged("it does not start with WEBVTT".to_owned()));
    }
    let lines = Vec::from_iter(text.lines());
    let mut cues = Vec::new();
    for block in lines.split(|line| line.trim().is_empty()) {
        // Comments, styles and the file's header have no times.
        let is_comment = block
            .first()
            .is_some_and(|line| line.split_whitespace().next() == Some("NOTE"));
        for payload in block.split(|line| line.contains("-->")).skip(1).filter(|_| !is_comment) {
            add_voices(&payload.join(" "), &mut cues);
        }
    }
    take_names(&mut cues);
    let mut turns: Vec<Cue> = Vec::new();
    for cue in cues {
        match turns.last_mut() {
            Some(turn) if turn.speaker == cue.speaker => turn.text += &format!(" {}", cue.text),
            _ => turns.push(cue),
        }
    }
    let mut document = Document::default();
    for Cue { speaker, text } in turns {
        let said = if speaker.is_empty() {
            text
        } else {
            format!("{speaker}: {text}")
        };
        document.blocks.push(Block::Paragraph(vec![Inline::plain(said)]));
    }
    Ok(document)
}

/// Teams names a speaker in a tag, as the standard does.
fn add_voices(payload: &str, cues: &mut Vec<Cue>) {
    let mut speaker = "";
    let mut said = String::new();
    let mut end_voice = |speaker: &str, said: &str| {
        let text = Vec::from_iter(said.split_whitespace()).join(" ");
        if !text.is_empty() {
            cues.push(Cue {
                speaker: unescape(speaker.trim()),
                text: unescape(&text),
            });
        }
    };
    for (at, piece) in payload.split('<').enumerate() {
        let is_tag = piece.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '/');
        match piece.split_once('>').filter(|_| at > 0 && is_tag) {
            Some((tag, after)) => {
                let (name, annotation) = tag.split_once(char::is_whitespace).unwrap_or((tag, ""));
                if name == "v" || name.starts_with("v.") {
                    end_voice(speaker, &std::mem::take(&mut said));
                    speaker = annotation;
                }
                said += after;
            }
            None => said.extend([if at > 0 { "<" } else { "" }, piece]),
        }
    }
    end_voice(speaker, &said);
}

/// Zoom writes the name and a colon before the words. Other files have a colon only now and then.
fn take_names(cues: &mut [Cue]) {
    let name_end = |cue: &Cue| {
        cue.text
            .find(": ")
            .filter(|end| *end <= NAME_BYTES_MAX && cue.speaker.is_empty())
    };
    if 2 * cues.iter().filter_map(name_end).count() <= cues.len() {
        return;
    }
    for cue in cues {
        if let Some(end) = name_end(cue) {
            cue.speaker = cue.text.drain(..end + 2).collect();
            cue.speaker.truncate(end);
        }
    }
}

fn unescape(text: &str) -> String {
    let mut pieces = text.split('&');
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        match piece
            .split_once(';')
            .and_then(|(name, rest)| Some((character(name)?, rest)))
        {
            Some((character, rest)) => plain += &format!("{character}{rest}"),
            None => plain.extend(["&", piece]),
        }
    }
    plain
}

fn character(name: &str) -> Option<char> {
    let code = match name.strip_prefix('#') {
        Some(number) => match number.strip_prefix(['x', 'X']) {
            Some(digits) => u32::from_str_radix(digits, 16).ok()?,
            None => number.parse().ok()?,
        },
        None => html5ever::data::NAMED_ENTITIES.get(format!("{name};").as_str())?.0,
    };
    char::from_u32(code).filter(|one| !one.is_control())
}
