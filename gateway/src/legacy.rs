//! What serves only programs that were written against an earlier release.

pub(crate) mod former_tags;
