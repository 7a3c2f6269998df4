//! The address of a page's original, in the wiki or the drive from which it was imported.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use url::Url;
use waggle_domain::graph::attributes::MemoryAttributes;

const IN_PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');

/// An address is stored as it was given, because redaction and erasure would not find a name that is percent-encoded.
pub fn web_address(given: &str) -> Result<String, String> {
    encoded(given).map(|_| given.trim().replace(char::is_control, ""))
}

/// Every reader of the page gets it, so it has no password.
fn encoded(given: &str) -> Result<String, String> {
    let url = Url::parse(given.trim()).ok();
    let Some(url) = url.filter(|url| matches!(url.scheme(), "http" | "https")) else {
        return Err("must be a URL that starts with http:// or https://".to_owned());
    };
    if !url.username().is_empty() || url.password().is_some() {
        return Err("must have no user name or password".to_owned());
    }
    if url.as_str().len().max(given.len()) > MemoryAttributes::PLACE_BYTES_MAX {
        return Err(format!("has more than {} bytes", MemoryAttributes::PLACE_BYTES_MAX));
    }
    Ok(url.into())
}

/// The page's own address, or else its path below its source's. A peer or an export may have brought any text, so both are checked here.
pub fn original_url(attributes: &MemoryAttributes) -> Option<String> {
    if let Some(own) = attributes.page_url() {
        return encoded(own).ok();
    }
    let base = encoded(attributes.base_url()?).ok()?;
    // A path that was too long to be stored whole has lost its extension.
    let path = attributes.document().filter(|path| super::Syntax::of(path).is_some())?;
    let separator = if base.ends_with(['/', '=']) { "" } else { "/" };
    Some(format!("{base}{separator}{}", utf8_percent_encode(path, IN_PATH)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_web_address_becomes_a_link() {
        let link = |page, base| {
            original_url(
                &MemoryAttributes::default()
                    .of_document("HR/Leave #2?.docx")
                    .with_urls(page, base),
            )
        };
        let below = Some("https://drive.test/docs/HR/Leave%20%232%3F.docx");
        assert_eq!(link("", "https://drive.test/docs").as_deref(), below);
        assert_eq!(link("", "https://drive.test/docs/").as_deref(), below);
        assert_eq!(
            link("http://wiki.test/7", "https://drive.test").as_deref(),
            Some("http://wiki.test/7")
        );
        assert_eq!(
            web_address("https://wiki.test/Jürgen M").as_deref(),
            Ok("https://wiki.test/Jürgen M")
        );
        for wrong in [
            "",
            "javascript:alert(1)",
            "file:///etc",
            "//wiki.test",
            "https://ana:secret@wiki.test",
        ] {
            assert_eq!((link(wrong, ""), link("", wrong)), (None, None), "{wrong}");
        }
    }
}
