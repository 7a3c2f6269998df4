//! The user's words that asked for a deletion or a private note, as an agent quotes them.

use waggle_config::limits::QUOTE_BYTES_MAX;

use super::prelude::*;

pub(super) type Quote = Text<QUOTE_BYTES_MAX>;

pub(super) const WORDS_HIDDEN: &str = "words_hidden: a conversation that more people read said the same, so those sentences are hidden \
                                       there. Search for them, and delete any shared memory that still has them";
pub(super) const KEEP_OUT: &str =
    "private: others may read this conversation, so confirm the note without naming its subject";
pub(super) const LACKS_REQUEST: &str = "request_missing: more people read this conversation than that note. Repeat this call with the \
                                        user's sentences in request, so that they are hidden here";

/// Only the endpoint for agents hides a request. Elsewhere the argument is refused, so that nobody relies on it.
pub(super) fn text_of(cx: &Context<'_>, quote: Option<Quote>) -> Result<Option<String>, Fault> {
    let text = quote.map(|quote| quote.0);
    if cx.surface != Surface::Agent && text.as_ref().is_some_and(|text| !text.is_empty()) {
        return Err(Fault::validation(
            "request",
            "field 'request' is only for /mcp/agent; leave it out",
        ));
    }
    Ok(text)
}
