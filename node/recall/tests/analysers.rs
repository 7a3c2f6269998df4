//! Runs every text analyser on one text. The property test and the fuzz target share it.

use waggle_domain::base::kind::Kind;
use waggle_domain::base::time::Millis;
use waggle_encoder::passages::{passages, sentences};
use waggle_language::extract::secrets::find_secrets;
use waggle_language::extract::{
    ExtractInput, Speaker, decompose, extract, extract_as_released, mask_own_output, unextracted_sentences,
};
use waggle_language::passage::PassageFinder;
use waggle_language::read::{StatementInput, blocking_gates, read_legacy_statement, read_statement};
use waggle_language::text::calendar::Day;
use waggle_language::text::{Context, Limits, analyze, cues, query_terms, speaker_of};
use waggle_language::time_words::interpret;
use waggle_language::values::values;

/// Panics if an analyser does, or if one returns a range that is not part of the text.
pub(crate) fn analyse(text: &str, at: Millis) {
    let input = ExtractInput {
        message: text,
        author: "key:a",
        observed_at: at,
    };
    let drafts = [
        extract(&input).drafts,
        extract_as_released(&input, Speaker::Assistant).drafts,
    ]
    .concat();
    let mut ranges = Vec::from_iter(drafts.iter().map(|draft| draft.span.0..draft.span.1));
    ranges.extend(find_secrets(text).iter().map(|secret| secret.start..secret.end));
    ranges.extend(passages(text).into_iter().chain(sentences(text)));
    for range in ranges {
        assert!(text.get(range.clone()).is_some(), "{range:?} of {text:?}");
    }
    assert_eq!(mask_own_output(text).len(), text.len(), "{text:?}");
    drop(decompose(text, "", "key:a", at));
    unextracted_sentences(text, at);

    let (first, second) = text.split_at(text.floor_char_boundary(text.len() / 2));
    let statement = |content| StatementInput {
        label: first,
        content,
        kind: Kind::Fact,
        author: "key:a",
        observed_at: at,
    };
    read_statement(&statement(text));
    read_legacy_statement(&statement(text));
    blocking_gates(&statement(first), &statement(second));

    values(text, at);
    interpret(text, at);
    query_terms(text);
    speaker_of(text);
    cues::asks_about_assistant(text);
    let said_on = Context::said_on(Some(Day::of_millis(at.0)));
    analyze(text, &said_on, &Limits::DOCUMENT, &mut |term, _| {
        assert!(!term.is_empty())
    });
    assert!(PassageFinder::new(second).excerpt(text, 40).len() <= 43, "{text:?}");
}
