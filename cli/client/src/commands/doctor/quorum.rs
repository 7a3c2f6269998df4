//! Whether every shard has a quorum. `/readyz` cannot tell: a gateway is ready while it can serve any shard.

use serde::Deserialize;

use super::{Check, Status};
use crate::client::Client;
use crate::client::sign_in::{ENDED, NOT_RENEWED};
use crate::failure::{self, Failure};
use crate::program;

fn advice() -> &'static str {
    program::advice(
        "start the nodes that are down: `waggle status` lists them; see `waggle explain failures`",
        "tell your administrator that nodes are down",
    )
}

#[derive(Deserialize)]
struct Shards {
    meta_shard_available: bool,
    data_shards: u64,
    data_shards_unavailable: u64,
}

/// `None` if the server does not report it, as behind a proxy that does not forward the path.
pub(super) fn check(client: &Client) -> Option<Check> {
    match client.get("/health/shards") {
        Ok(body) => serde_json::from_value::<Shards>(body).ok().as_ref().map(judge),
        Err(error) if Failure::from_error(&error).exit == failure::NOT_FOUND => None,
        // The next check reports the credential.
        Err(error) if is_about_credential(&Failure::from_error(&error)) => None,
        Err(error) => Some(Check::warn(
            "quorum",
            format!("could not be checked: {}", Failure::from_error(&error).what),
            "let the proxy forward /health/shards",
        )),
    }
}

fn is_about_credential(failure: &Failure) -> bool {
    matches!(failure.code.as_deref(), Some(ENDED | NOT_RENEWED))
}

fn judge(shards: &Shards) -> Check {
    let (all, lost) = (shards.data_shards, shards.data_shards_unavailable);
    let detail = match (shards.meta_shard_available, lost) {
        (true, 0) => return Check::ok("quorum", format!("the meta shard and {all} data shards have a quorum")),
        (true, _) => format!("no quorum for {lost} of {all} data shards"),
        (false, 0) if all == 0 => "no quorum: the gateway reaches no node".to_owned(),
        (false, 0) => "no quorum for the meta shard".to_owned(),
        (false, _) => format!("no quorum for the meta shard and {lost} of {all} data shards"),
    };
    Check {
        status: Status::Fail,
        ..Check::warn("quorum", detail, advice())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_shard_without_a_quorum_is_a_failure() {
        for (meta_shard_available, data_shards_unavailable, status, detail) in [
            (true, 0, Status::Ok, "the meta shard and 4 data shards have a quorum"),
            (true, 1, Status::Fail, "no quorum for 1 of 4 data shards"),
            (false, 0, Status::Fail, "no quorum for the meta shard"),
            (
                false,
                4,
                Status::Fail,
                "no quorum for the meta shard and 4 of 4 data shards",
            ),
        ] {
            let check = judge(&Shards {
                meta_shard_available,
                data_shards: 4,
                data_shards_unavailable,
            });
            assert_eq!((check.status, check.detail.as_str()), (status, detail));
        }
    }
}
