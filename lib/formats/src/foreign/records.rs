//! Streams the records of a JSON file: its lines, the items of its array, or the members of its object.

use std::io::{BufRead as _, BufReader, Read, Seek};

use serde_json::Value;

use crate::error::{Place, ReadError};
use crate::json;
use crate::json_text::replace_lone_surrogates;
use crate::limits::{HEADER_BYTES_MAX, RECORD_BYTES_MAX};
use crate::scanner::{Scanner, Trouble};

/// How records are arranged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    /// One a line.
    Lines,
    /// The items of one or more arrays.
    Array,
    /// The members of an object; a member that is an array gives its items.
    Object,
    /// The whole file is one record.
    Single,
}

pub(super) struct Record<'a> {
    /// The member of the top-level object that holds it, if any.
    pub(super) member: &'a str,
    /// `line 3` or `messages[2]`.
    pub(super) place: String,
    /// The value, or why it is unreadable.
    pub(super) value: Result<Value, String>,
}

/// Takes a record and returns whether to continue.
pub(super) type Visit<'a> = dyn FnMut(Record<'_>) -> Result<bool, ReadError> + 'a;

/// Visits the records from the start of the file. Fails only if the structure around them is corrupt.
pub(super) fn walk<R: Read + Seek>(input: &mut R, layout: Layout, visit: &mut Visit<'_>) -> Result<(), ReadError> {
    input.rewind()?;
    if layout == Layout::Lines {
        return lines(input, visit);
    }
    let mut walker = Walker {
        scanner: Scanner::new(input),
        visit,
    };
    let finished = match layout {
        Layout::Object => walker.object()?,
        Layout::Array => walker.arrays()?,
        Layout::Single | Layout::Lines => walker.record("", "the file".to_owned())?,
    };
    if finished && walker.scan(Scanner::peek)?.is_some() {
        return walker.scan(|_| Err(Trouble::Unexpected("the end of the file")));
    }
    Ok(())
}

fn lines(input: impl Read, visit: &mut Visit<'_>) -> Result<(), ReadError> {
    let mut reader = BufReader::new(input);
    let (mut number, mut line) = (0_u64, Vec::new());
    loop {
        number += 1;
        line.clear();
        let read = (&mut reader)
            .take(RECORD_BYTES_MAX as u64)
            .read_until(b'\n', &mut line)?;
        if read == 0 {
            return Ok(());
        }
        let value = if read == RECORD_BYTES_MAX && !line.ends_with(b"\n") {
            reader.skip_until(b'\n')?;
            Err(format!("more than {RECORD_BYTES_MAX} bytes"))
        } else if line.trim_ascii().is_empty() {
            continue;
        } else {
            replace_lone_surrogates(&mut line);
            json::parse(&line)
        };
        let place = format!("line {number}");
        let record = Record {
            member: "",
            place,
            value,
        };
        if !visit(record)? {
            return Ok(());
        }
    }
}

/// Each method returns whether the visitor wants more.
struct Walker<'v, 'f, R> {
    scanner: Scanner<R>,
    visit: &'v mut Visit<'f>,
}

impl<R: Read> Walker<'_, '_, R> {
    fn scan<T>(&mut self, step: impl FnOnce(&mut Scanner<R>) -> Result<T, Trouble>) -> Result<T, ReadError> {
        let result = step(&mut self.scanner);
        result.map_err(|trouble| {
            trouble.at(Place {
                member: "the file".to_owned(),
                index: None,
                position: self.scanner.position(),
            })
        })
    }

    fn value(&mut self, bytes_max: usize) -> Result<Result<Value, String>, ReadError> {
        self.scan(|scanner| {
            let mut bytes = scanner.value(bytes_max, "bytes in one record")?.to_vec();
            replace_lone_surrogates(&mut bytes);
            Ok(json::parse::<Value>(&bytes))
        })
    }

    fn record(&mut self, member: &str, place: String) -> Result<bool, ReadError> {
        let value = self.value(RECORD_BYTES_MAX)?;
        (self.visit)(Record { member, place, value })
    }

    fn arrays(&mut self) -> Result<bool, ReadError> {
        let mut index = 0;
        while self.scan(|scanner| scanner.take_if(b'['))? {
            if !self.items("", &mut index)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The items after an opening bracket.
    fn items(&mut self, member: &str, index: &mut u64) -> Result<bool, ReadError> {
        let first = *index;
        while !self.scan(|scanner| scanner.take_if(b']'))? {
            if *index > first {
                self.scan(|scanner| scanner.take(b',', "a comma between records"))?;
            }
            if !self.record(member, format!("{member}[{index}]"))? {
                return Ok(false);
            }
            *index += 1;
        }
        Ok(true)
    }

    fn object(&mut self) -> Result<bool, ReadError> {
        self.scan(|scanner| scanner.take(b'{', "an object"))?;
        let mut first = true;
        while !self.scan(|scanner| scanner.take_if(b'}'))? {
            if !first {
                self.scan(|scanner| scanner.take(b',', "a comma between members"))?;
            }
            first = false;
            let Ok(Value::String(name)) = self.value(HEADER_BYTES_MAX)? else {
                return self.scan(|_| Err(Trouble::Unexpected("the name of a member")));
            };
            self.scan(|scanner| scanner.take(b':', "a colon after the name"))?;
            let more = if self.scan(|scanner| scanner.take_if(b'['))? {
                self.items(&name, &mut 0)?
            } else {
                self.record(&name, name.clone())?
            };
            if !more {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
