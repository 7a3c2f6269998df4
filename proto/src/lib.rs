//! Messages: `wire` between processes, `log` on disk. Two packages, two compatibility rules: wire messages interoperate
//! between a version and the one before it, log messages are read for ever (docs/develop/architecture.md).

pub mod introduction;
pub mod log;
pub mod masked;
pub mod metered;
pub mod rests_on;
pub mod rpc;
pub mod seeds;
pub mod timings;
pub mod wire;
