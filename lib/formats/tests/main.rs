//! The integration tests of this crate, linked as one binary.

#![allow(clippy::unwrap_used, reason = "tests")]

mod abhi;
mod abhi_compare;
mod any_file;
mod backup;
mod bundle;
mod containers;
mod episodes;
mod foreign;
mod generate;
mod graphml;
mod html;
mod pages_support;
mod readers;
mod secrets;
mod vault;
mod vault_archive;
mod vault_properties;
mod vault_text;
mod waggle_json;
