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
