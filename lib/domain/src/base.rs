//! Values that every other folder uses: IDs, times, scopes, kinds and format versions.

pub mod encoding;
pub mod format;
pub mod handle;
pub mod id;
pub mod kind;
pub mod order;
pub mod owner;
pub mod removal_flag;
pub mod scope;
pub mod statement;
pub mod time;
