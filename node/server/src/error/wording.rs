//! Plainer words for some of apply's rejections.
//!
//! Apply stores a rejection with its request ID, and every release must store the same bytes. Its words therefore cannot change, and
//! are replaced here, where they are shown.

/// The end of a stored reason, and what is shown in its place.
const ENDINGS: &[(&str, &str)] = &[
    (
        "is over; make another one with `waggle cluster join-token`",
        "has expired; create another token with `waggle cluster join-token`",
    ),
    (
        "is not known; make one with `waggle cluster join-token`",
        "is unknown; create a token with `waggle cluster join-token`",
    ),
    ("; make another one", "; create another token"),
    (
        "join tokens wait for a node; use one of them, or let them end",
        "join tokens are unused; use one of them, or let them expire",
    ),
    ("the turns must be stored before", "store the turns first"),
    ("memories can rest on one turn", "memories can cite one turn"),
    ("span lies outside its turn", "span exceeds the turn's text"),
    ("another move of this slot is on its way", "this slot is already moving"),
    ("the move is over", "the move has ended"),
    (
        "what should move does not live in this shard",
        "the slot or tenant to move is not in this shard",
    ),
    ("a row does not belong to what moves", "a row is not part of the move"),
    (
        "too many tenants of the slot live apart from it",
        "too many tenants of the slot are pinned to other shards",
    ),
];

pub(crate) fn reworded(stored: String) -> String {
    for (ending, shown) in ENDINGS {
        if let Some(start) = stored.strip_suffix(ending) {
            return format!("{start}{shown}");
        }
    }
    stored
}

#[cfg(test)]
mod tests {
    use waggle_domain::state::moving::Misstep;
    use waggle_domain::state::outcome::Rejection;

    use crate::error::CallError;

    #[test]
    fn a_stored_rejection_is_shown_in_plain_words_with_its_code_and_field() {
        for (stored, shown) in [
            (Misstep::Busy.words(), "this slot is already moving"),
            (
                "at most 64 memories can rest on one turn",
                "at most 64 memories can cite one turn",
            ),
            ("must not be blank", "must not be blank"),
        ] {
            let rejection = Rejection::Invalid {
                field: "step",
                why: stored.to_owned(),
            };
            let code = rejection.code();
            let detail = CallError::from(rejection).detail;
            assert_eq!(detail.message, format!("step: {shown}"));
            assert_eq!((detail.code.as_str(), detail.field.as_str()), (code, "step"));
        }
    }
}
