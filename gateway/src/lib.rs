//! The stateless gateway: MCP over Streamable HTTP, the admin REST API, credentials, limits, and the client that finds
//! the shard of a tenant.
//!
//! Any gateway answers any request: nothing is remembered between two requests but caches that may be lost at any
//! time. Tenant and author come from the credential of the request at hand, never from an argument. The crate never
//! touches storage or consensus; nodes do the work and it checks arguments before and shapes answers after. Content,
//! query text and credentials are never logged.
//!
//! Called by the `waggle` binary: [`Gateway::bind`], then [`Gateway::serve`].

mod app;
mod options;
mod sharing;
mod state;
mod studio_links;

mod arguments;
mod auth;
mod body;
mod conditions;
mod curator;
mod cursor;
mod fault;
mod host_origin;
mod limits;
mod metric;
mod model;
mod outbound;
mod people;
mod read_point;
mod response;
mod route;
mod seal;
mod secret_marks;
mod trace;
mod transfer;
mod uses;

pub mod api;
pub mod audit;
pub mod error_codes;
pub mod hooks;
pub mod join_token;
pub mod keys;

mod http;
mod mcp;
mod oauth;
mod ops;

mod conformance;

pub use app::{Gateway, GatewayError, run};
pub use auth::OPERATOR_TENANT;
pub use auth::oidc::OidcError;
pub use curator::{CuratorHandle, CuratorStatus};
pub use mcp::overview::overview;
pub use mcp::policy::POLICY as MEMORY_POLICY;
pub use ops::ToolSet;
pub use options::{Connect, GatewayOptions, Listen, Secret};
pub use secret_marks::secret_marks;
