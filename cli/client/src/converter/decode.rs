//! Decodes a document's bytes: as Unicode, or else by the charset that a web page declares or that the importer names.

use encoding_rs::{Encoding, UTF_8};
use waggle_domain::base::encoding::{self, LineEndings};
use waggle_formats::vault::documents::NotConverted;

/// Of a web page, in which its charset is looked for.
const HEAD_BYTES: usize = 16 << 10;

pub(super) struct Decoded {
    pub(super) text: String,
    /// Set if the named charset was used, because many charsets accept any bytes.
    pub(super) warning: Option<String>,
}

pub(crate) fn charset_named(label: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(label.as_bytes())
        .ok_or_else(|| format!("{label:?} is no charset; examples are windows-1252, shift_jis and gbk"))
}

pub(super) fn decode(bytes: &[u8], is_html: bool, named: Option<&str>) -> Result<Decoded, NotConverted> {
    let declared = Some(bytes).filter(|_| is_html).and_then(declared_charset);
    let declared = declared.filter(|charset| *charset != UTF_8);
    let unicode = encoding::decode(bytes, LineEndings::Keep);
    // Editors save UTF-8 and leave an old declaration. No other charset is valid UTF-8 by chance, unless it has only seven bits.
    let is_plain = declared.is_none() || !bytes.is_ascii();
    let (charset, warning) = match (unicode, declared, named) {
        (Ok(text), ..) if is_plain => return Ok(Decoded { text, warning: None }),
        // A file with a byte order mark is damaged Unicode, whose other letters any charset would garble.
        (Err(error), ..) if Encoding::for_bom(bytes).is_some() => return Err(NotConverted::Other(error.to_string())),
        (_, Some(charset), _) => (charset, None),
        (Err(error), None, None) => return Err(NotConverted::NotUnicode(error)),
        (_, None, label) => {
            let charset = charset_named(label.unwrap_or_default()).map_err(NotConverted::Other)?;
            (
                charset,
                Some(format!("is not Unicode, and was read as {}", charset.name())),
            )
        }
    };
    match strictly(charset, bytes).filter(|text| !text.contains('\0')) {
        Some(text) => Ok(Decoded { text, warning }),
        None => Err(NotConverted::Other(format!(
            "is no text in the charset {}; save it as UTF-8",
            charset.name()
        ))),
    }
}

fn strictly(charset: &'static Encoding, bytes: &[u8]) -> Option<String> {
    Some(
        charset
            .decode_without_bom_handling_and_without_replacement(bytes)?
            .into_owned(),
    )
}

/// In a `meta` element, or in the declaration of XHTML.
fn declared_charset(bytes: &[u8]) -> Option<&'static Encoding> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(HEAD_BYTES)]).to_ascii_lowercase();
    for piece in head.split('<') {
        let tag = piece.split('>').next().unwrap_or_default();
        let name = if tag.starts_with("?xml") { "encoding" } else { "charset" };
        if let Some((_, rest)) = tag
            .split_once(name)
            .filter(|_| tag.starts_with("meta") || tag.starts_with("?xml"))
        {
            let value = rest.trim_start_matches(['=', ' ', '"', '\'']);
            let label = value.split([' ', '"', '\'', ';', '/']).next().unwrap_or_default();
            // A page whose declaration can be read as ASCII is not UTF-16, whatever that says.
            if let Some(charset) = Encoding::for_label_no_replacement(label.as_bytes()) {
                return Some(charset.output_encoding());
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use encoding_rs::{ISO_2022_JP, SHIFT_JIS, WINDOWS_1251, WINDOWS_1252};

    use super::*;

    #[test]
    fn a_declared_charset_comes_before_a_named_one() {
        for (charset, text) in [
            (SHIFT_JIS, "経費"),
            (WINDOWS_1251, "Да"),
            (ISO_2022_JP, "経費"),
            (UTF_8, "Да"),
        ] {
            let label = if charset == UTF_8 { "latin1" } else { charset.name() };
            let page = format!("<meta http-equiv=Content-Type content='text/html; charset={label}'><p>{text}");
            let decoded = decode(&charset.encode(&page).0, true, Some("gbk")).expect("a declared charset");
            assert_eq!((decoded.text, decoded.warning), (page, None));
        }
    }

    #[test]
    fn a_named_charset_reads_only_what_is_not_unicode() {
        for (charset, text) in [(SHIFT_JIS, "No.\n曜日"), (WINDOWS_1252, "Key\nSchlüssel")] {
            let bytes = charset.encode(text).0;
            let refused = decode(&bytes, false, None);
            assert!(matches!(refused, Err(NotConverted::NotUnicode(place)) if place.line == 2));
            let named = decode(&bytes, false, Some(charset.name())).expect("a named charset");
            assert!(named.text == text && named.warning.is_some(), "{}", named.text);
            let unicode = decode(text.as_bytes(), false, Some(charset.name())).expect("Unicode");
            assert_eq!((unicode.text.as_str(), unicode.warning), (text, None));
        }
        for bytes in [&b"\x89PNG\r\n\x1a\n\0\0"[..], b"\xff\xfea", b"\xef\xbb\xbfGr\xfc"] {
            assert!(decode(bytes, false, Some("windows-1252")).is_err());
        }
    }
}
