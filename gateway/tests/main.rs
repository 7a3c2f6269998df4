//! The integration tests of this crate, linked as one binary.

mod admin_api;
mod handoff;
mod history_tools;
mod http_answers;
mod insight;
mod leaving;
mod refusals;
mod rest_routes;
mod support;
mod tools;
mod transfers;
mod unread_bodies;
mod walks;
