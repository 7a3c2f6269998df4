//! One clause that takes several options with purposes of their own is several statements.

use waggle_domain::base::kind::Kind;

use super::classify::Class;
use super::split::Piece;
use crate::read::Sentence;

/// What becomes one memory.
pub(super) struct Part {
    pub(super) content: String,
    pub(super) span: (usize, usize),
    /// Its content is not the piece's own.
    pub(super) own: bool,
}

/// "We use Redis for caching and PostgreSQL for storage" is two choices; everything else is one statement.
pub(super) fn parts(text: &str, piece: &Piece, sentence: &Sentence, class: &Class) -> Vec<Part> {
    let plain = |span: (usize, usize)| {
        text.get(span.0..span.1)
            .unwrap_or_default()
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
    };
    let whole = vec![Part {
        content: plain(piece.span),
        span: piece.span,
        own: false,
    }];
    let Some(choice) = sentence.choice.as_ref().filter(|c| c.chosen.len() > 1 && !c.listed) else {
        return whole;
    };
    let chosen_kind = matches!(class.kind, Kind::Decision | Kind::Preference);
    let Some(start) = choice
        .chosen
        .first()
        .and_then(|c| piece.terms.get(c.range.0))
        .map(|t| t.start)
        .filter(|_| chosen_kind)
    else {
        return whole;
    };
    let head = plain((piece.span.0, start));
    let mut parts = Vec::new();
    for chosen in &choice.chosen {
        let inner = piece.terms.get(chosen.range.0..chosen.range.1).unwrap_or_default();
        let (Some(first), Some(last)) = (inner.first(), inner.last()) else {
            return whole;
        };
        let span = (first.start, last.end);
        let content = format!("{head} {}", plain(span)).trim().to_owned();
        let span = if parts.is_empty() { (piece.span.0, span.1) } else { span };
        parts.push(Part {
            content,
            span,
            own: true,
        });
    }
    parts
}
