//! States once that [`Engine`] is `Send` and `Sync`. The compiler would otherwise derive that from all of its nested types again
//! for each RPC method, which doubles the time that it takes to analyse this crate.

#![expect(unsafe_code, reason = "the compiler checks every field below")]

use super::Engine;

// SAFETY: every field is `Send` and `Sync`, or `check_fields!` does not compile.
unsafe impl Send for Engine {}
// SAFETY: as above.
unsafe impl Sync for Engine {}

/// The pattern has no `..`, so a new field must be named too.
macro_rules! check_fields {
    ($($field:ident)*) => {
        const _: fn(&Engine) = |Engine { $($field),* }| {
            $(let _: &(dyn Send + Sync) = $field;)*
        };
    };
}

check_fields! {
    node address last_backup backup_reports shards storage database placement peers moves compressing qdrant indexes
    stored embedder clock tuning reranker options reads long_texts loads warming exports ending disks repair verifier
    load unfit_at too_small_at clock_ahead_ms leaving formats activated caught_up_terms in_place outgrown
    switch_waited_for agenda arrivals watches section_guards erased_texts
}
