//! Repairs JSON text that real clients produce and strict parsers refuse.

/// Replaces each unpaired surrogate escape, which results from cutting a UTF-16 string, with `\ufffd`. The length stays
/// the same.
pub fn replace_lone_surrogates(json: &mut [u8]) {
    let unit = |json: &[u8], at: usize| {
        let digits = json.get(at..at + 6)?.strip_prefix(b"\\u")?;
        u16::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()
    };
    let mut at = 0;
    while let Some(offset) = json
        .get(at..)
        .and_then(|rest| rest.iter().position(|byte| *byte == b'\\'))
    {
        at += offset;
        match (unit(json, at), unit(json, at + 6)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => at += 6,
            (Some(0xd800..=0xdfff), _) => json[at..at + 6].copy_from_slice(b"\\ufffd"),
            _ => {}
        }
        at += 2;
    }
}

#[test]
fn only_unpaired_surrogates_are_replaced() {
    let mut json = br#""\ud83d\ude00 \uD83D \ude00 \\ud83d \ud83d\ud83d\ude00 \ud83d""#.to_vec();
    replace_lone_surrogates(&mut json);
    assert_eq!(
        serde_json::from_slice::<String>(&json).unwrap(),
        "😀 \u{fffd} \u{fffd} \\ud83d \u{fffd}😀 \u{fffd}"
    );
}
