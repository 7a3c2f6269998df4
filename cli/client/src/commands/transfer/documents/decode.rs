//! Decodes a document's bytes: by the charset that it declares, or else by a confident guess.

use anyhow::{Result, bail};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use waggle_domain::base::encoding::{self, LineEndings};

/// Of a web page, in which its charset is looked for.
const HEAD_BYTES: usize = 16 << 10;
/// With fewer bytes beyond ASCII, several charsets fit equally well.
const EVIDENCE_BYTES_MIN: usize = 8;

pub(super) struct Decoded {
    pub(super) text: String,
    /// Set if the charset was guessed.
    pub(super) warning: Option<String>,
}

pub(super) fn decode(bytes: &[u8], is_html: bool) -> Result<Decoded> {
    let sure = |text: String| Ok(Decoded { text, warning: None });
    let unicode = encoding::decode(bytes, LineEndings::Keep);
    let declared = Some(bytes).filter(|_| is_html).and_then(declared_charset);
    // Editors save UTF-8 and leave an old declaration. No other charset is valid UTF-8 by chance, unless it has only seven bits.
    let error = match unicode {
        Ok(text) if declared.is_none() || !bytes.is_ascii() || bytes.contains(&0) => return sure(text),
        Ok(text) => return sure(declared.and_then(|charset| strictly(charset, bytes)).unwrap_or(text)),
        Err(error) => error,
    };
    if let Some(charset) = declared.filter(|charset| *charset != UTF_8) {
        match strictly(charset, bytes) {
            Some(text) => return sure(text),
            None => bail!(
                "declares the charset {}, but has other bytes; save it as UTF-8",
                charset.name()
            ),
        }
    }
    let Some((charset, text)) = guess(bytes) else {
        bail!("{error}, and no other charset is certain; save it as UTF-8");
    };
    let warning = format!(
        "names no charset that fits, and was read as {}; save it as UTF-8 if its letters are wrong",
        charset.name()
    );
    Ok(Decoded {
        text,
        warning: Some(warning),
    })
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

fn guess(bytes: &[u8]) -> Option<(&'static Encoding, String)> {
    let mut valid = 0;
    let mut invalid = 0;
    for chunk in bytes.utf8_chunks() {
        valid += chunk.valid().chars().filter(|c| !c.is_ascii()).count();
        invalid += chunk.invalid().len();
    }
    // This is damaged Unicode, whose other letters any guess would garble.
    if valid >= invalid || Encoding::for_bom(bytes).is_some() {
        return None;
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, true);
    let charset = detector.guess(None, Utf8Detection::Deny);
    let text = strictly(charset, bytes)?;
    let has_evidence = bytes.iter().filter(|byte| !byte.is_ascii()).count() >= EVIDENCE_BYTES_MIN;
    let is_western = strictly(WINDOWS_1252, bytes).is_some_and(|western| western == text);
    let is_binary = text.contains(|c: char| c.is_control() && !c.is_whitespace() && !"\u{1a}\u{1b}".contains(c));
    let named = if is_western { WINDOWS_1252 } else { charset };
    ((has_evidence || is_western) && !is_binary).then_some((named, text))
}

#[cfg(test)]
mod tests {
    use encoding_rs::{ISO_2022_JP, SHIFT_JIS, WINDOWS_1251};

    use super::*;

    #[test]
    fn a_declared_charset_comes_before_a_guess() {
        for (charset, text) in [
            (SHIFT_JIS, "経費"),
            (WINDOWS_1251, "Да"),
            (ISO_2022_JP, "経費"),
            (UTF_8, "Да"),
        ] {
            let label = if charset == UTF_8 { "latin1" } else { charset.name() };
            let page = format!("<meta http-equiv=Content-Type content='text/html; charset={label}'><p>{text}");
            let decoded = decode(&charset.encode(&page).0, true).expect("a declared charset");
            assert_eq!((decoded.text, decoded.warning), (page, None));
        }
    }

    #[test]
    fn a_guess_is_reported_and_damage_is_refused() {
        for (charset, text) in [
            (SHIFT_JIS, "経費の精算は月末までにお願いします。"),
            (WINDOWS_1251, "Отпуск длится двадцать восемь дней."),
            (WINDOWS_1252, "Der Schlüssel liegt am Empfang."),
        ] {
            let decoded = decode(&charset.encode(text).0, false).expect("a confident guess");
            assert!(decoded.text == text && decoded.warning.is_some(), "{}", decoded.text);
        }
        let damaged = ["Grüße\nzwölf ".as_bytes(), b"\xc3"].concat();
        for bytes in [&damaged[..], b"\x89PNG\r\n\x1a\n\0\0", b"\xff\xfea"] {
            assert!(decode(bytes, false).is_err_and(|error| error.to_string().contains("is not UTF-8")));
        }
    }
}
