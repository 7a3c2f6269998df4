//! The arguments that choose a backup from a location.

use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;

use super::encryption::IdentityArgs;

#[derive(clap::Args, Clone, Default)]
pub(super) struct Selection {
    /// The backup [default: the one with the last writes of the whole cluster, or with --tenant of that tenant].
    pub(super) id: Option<String>,
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    pub(super) from: String,
    /// The timeline to follow if the location has several, as `waggle backup list` names them.
    #[arg(long, value_name = "LINE")]
    pub(super) line: Option<String>,
    /// Restore this moment of a continuous backup, such as 2027-01-31T14:30:00+01:00 or "2 hours ago".
    #[arg(long, value_name = "TIME", value_parser = moment)]
    pub(super) at: Option<Millis>,
    /// Only this tenant.
    #[arg(long, value_name = "ID")]
    pub(super) tenant: Option<TenantId>,
    #[command(flatten)]
    pub(super) identity: IdentityArgs,
    /// The running cluster that the command works for, whose timeline is the right one.
    #[arg(skip)]
    pub(super) cluster_id: Option<String>,
    /// Of the secrets that the operator has given. A timeline with others is not meant.
    #[arg(skip)]
    pub(super) secret_marks: Option<Vec<u8>>,
    /// Equal secrets make no successor. A cluster that was started empty from the same seed has them too.
    #[arg(skip)]
    pub(super) needs_declaration: bool,
}

fn moment(text: &str) -> Result<Millis, String> {
    moment_before(text.trim(), System::new().wall()).ok_or_else(|| {
        "use a time with its offset, such as 2027-01-31T14:30:00Z, or a span such as \"90 minutes ago\"".to_owned()
    })
}

fn moment_before(text: &str, now: Millis) -> Option<Millis> {
    if !text.ends_with(" ago") {
        return Some(Millis(text.parse::<jiff::Timestamp>().ok()?.as_millisecond()));
    }
    let now = jiff::Timestamp::from_millisecond(now.0)
        .ok()?
        .to_zoned_datetime(jiff::tz::TimeZone::UTC);
    Some(Millis(
        now.checked_add(text.parse::<jiff::Span>().ok()?)
            .ok()?
            .timestamp()
            .as_millisecond(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_has_an_offset_or_counts_back_from_now() {
        let now = Millis(10 * Millis::DAY);
        let hours_back = |text| moment_before(text, now).map(|at| (now.0 - at.0) / 3_600_000);
        let given = [
            "2 hours ago",
            "1 day 3h ago",
            "1970-01-11T00:00:00+01:00",
            "1970-01-10 22:00:00Z",
        ];
        assert_eq!(given.map(hours_back), [2, 27, 1, 2].map(Some));
        assert_eq!(["2 hours", "1970-01-10 22:00", "yesterday"].map(hours_back), [None; 3]);
    }
}
