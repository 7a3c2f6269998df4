//! Finds the id of a request that cannot be parsed, so that the error reaches the call that waits for it.

use serde_json::Value;

/// Longer members are not ids.
const MEMBER_BYTES_MAX: usize = 256;

/// Reads a line in pieces and in constant memory. Some clients write `id` after the parameters.
#[derive(Default)]
pub(super) struct IdScanner {
    depth: usize,
    in_string: bool,
    escaped: bool,
    /// The start of the current top-level member.
    member: Vec<u8>,
    id: Value,
}

impl IdScanner {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            match byte {
                _ if self.escaped => self.escaped = false,
                b'\\' if self.in_string => self.escaped = true,
                b'"' => self.in_string = !self.in_string,
                _ if self.in_string => {}
                b'{' | b'[' => self.depth += 1,
                b'}' | b']' if self.depth > 1 => self.depth -= 1,
                b',' | b'}' if self.depth == 1 => {
                    self.end_member();
                    continue;
                }
                _ => {}
            }
            if self.member.len() < MEMBER_BYTES_MAX {
                self.member.push(byte);
            }
        }
    }

    fn end_member(&mut self) {
        let member = std::mem::take(&mut self.member);
        let member = member.trim_ascii_start();
        let object = [b"{", member.strip_prefix(b"{").unwrap_or(member), b"}"].concat();
        if let Ok(mut object) = serde_json::from_slice::<Value>(&object)
            && (object["id"].is_string() || object["id"].is_number())
        {
            self.id = object["id"].take();
        }
    }

    /// Null if there is none.
    pub(super) fn id(self) -> Value {
        self.id
    }
}

#[test]
fn only_the_top_level_id_is_found() {
    for (line, id) in [
        (r#"{"id":7,"params":{broken"#, "7"),
        (
            r#"{"params":{"id":1,"text":"\",\"id\":2,"} , "id" : "a,b"}"#,
            r#""a,b""#,
        ),
        (r#"{"params":{"id":1}}"#, "null"),
        (r#"[{"id":1},{"id":2}]"#, "null"),
    ] {
        let mut scanner = IdScanner::default();
        line.as_bytes().chunks(3).for_each(|piece| scanner.push(piece));
        assert_eq!(scanner.id().to_string(), id, "{line}");
    }
}
