//! Federation between sites over QUIC: the network around the pure merge in `waggle_domain::federation`.
//!
//! One site dials, and both pull each other's feeds over that connection. The node that holds it reaches the shards
//! through a [`Host`], whose leaders run [`outbound`] and [`inbound`].

pub mod convert;
mod dial;
mod directory;
mod endpoint;
mod erased_texts;
pub mod erasures;
mod error;
pub mod frame;
pub mod inbound;
pub mod invitation;
mod names;
pub mod obstacle;
pub mod outbound;
mod session;
pub mod spans;
pub mod telemetry;
pub mod tls;
mod verify;

pub use dial::ask_for_terms;
pub use dial::connect;
pub use directory::{Directory, Host, TENANTS_PER_PEER_MAX};
pub use endpoint::Federation;
pub use error::{Code, Error};
pub use quinn;
pub use session::Session;
