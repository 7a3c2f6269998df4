//! HTTP: listeners, the middleware in front of MCP, health, and the REST adapter of the operations.

pub(crate) mod admin;
pub(crate) mod admin_access;
pub(crate) mod answer;
pub(crate) mod connections;
pub(crate) mod gate;
pub(crate) mod health;
pub(crate) mod html;
pub(crate) mod listener;
mod message;
pub(crate) mod openapi;
pub(crate) mod request;
pub(crate) mod rest;
pub(crate) mod sign_in;
pub(crate) mod studio;
mod unread_body;
pub(crate) mod welcome;
