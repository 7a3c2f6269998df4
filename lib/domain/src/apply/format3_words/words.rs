//! Function words.

use super::list::WordList;

pub(super) use super::spelling::{singular, spelling};
pub(super) use super::technologies::technology;
pub(super) use super::verbs::{Form, verb};

/// Whether `word` is in `list`.
pub(super) fn is_in(list: WordList, word: &str) -> bool {
    list.has(word)
}

pub(super) const DETERMINERS: WordList = WordList::new(
    "a an the our my your his her its their this that these those each every all some any no both most many few another",
);
pub(super) const PREPOSITIONS: WordList = WordList::new(
    "for as in on at by with within without between among during from to into onto of \
     over under through via across after before until since against about per than around behind beside besides near \
     off despite except only when where while because instead rather using",
);
pub(super) const PRONOUNS: WordList = WordList::new(
    "i we you he she it they this that these those there who what which someone \
     somebody everyone everybody nobody anyone me us him her them something anything everything nothing mine ours",
);
pub(super) const MODALS: WordList = WordList::new("will would shall should can could may might must");
pub(super) const BE: WordList = WordList::new("be am is are was were been being");
pub(super) const HAVE: WordList = WordList::new("have has had having");
pub(super) const DO: WordList = WordList::new("do does did");
pub(super) const NEGATIONS: WordList = WordList::new("not never no none neither nor nobody nothing cannot without");
pub(super) const ADVERBS: WordList = WordList::new(
    "also always never still currently now usually often already just probably maybe \
     only recently finally officially sometimes rarely typically normally generally again too both all later soon \
     therefore thus then eventually tentatively mostly mainly primarily ever even longer instead together",
);

/// A word that carries content of its own: for labels, links and questions.
pub(super) fn is_content(lower: &str) -> bool {
    const MORE: WordList = WordList::new(
        "yes ok okay please thanks thank hello hi hey well sure right good great here there then than so \
         but and or if how why when where let us go thing things stuff way lot bit today tomorrow yesterday remember \
         note say tell know think see make want like one also too into out up down more most very much such get got",
    );
    lower.chars().any(char::is_alphanumeric)
        && !is_in(DETERMINERS, lower)
        && !is_in(PREPOSITIONS, lower)
        && !is_in(PRONOUNS, lower)
        && !is_in(MODALS, lower)
        && !is_in(BE, lower)
        && !is_in(HAVE, lower)
        && !is_in(DO, lower)
        && !is_in(NEGATIONS, lower)
        && !is_in(ADVERBS, lower)
        && !is_in(MORE, lower)
}
