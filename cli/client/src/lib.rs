//! The commands that run on a person's machine and reach a gateway over HTTP. This crate links no storage, consensus, encoder
//! or gateway. Its public items are those that the `waggle` binary needs, and are no stable API.

mod bridge;
pub mod client;
pub mod command;
pub mod commands;
pub mod connect;
pub mod context;
pub mod converter;
pub mod failure;
pub mod input;
pub mod oauth;
pub mod output;
pub mod peers;
mod platform;
pub mod program;
mod project;
mod prompt_author;
mod responses;
mod sharing;
