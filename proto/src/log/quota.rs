//! Usage per agent.

use waggle_domain::governance::quota::Charge;

use super::field::persisted;
use super::generated as pb;

persisted!(Charge as pb::Charge, "charge" { agent, memories, stored_bytes, transcript_bytes });
