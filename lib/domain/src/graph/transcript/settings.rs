//! The policy settings that govern transcripts, and their defaults.

use crate::base::time::Millis;
use crate::governance::policy::Policies;

/// The section of a policy file.
pub const SECTION: &str = "transcripts";
/// The flag that lets a turn age once all its memories have expired.
pub const AGE_EXPIRED: &str = "transcripts.age_when_expired";
/// The lowest cap that a policy can set.
pub const CAP_MIN: i64 = 64 << 10;

/// A numeric setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Section and key, as stored.
    pub name: &'static str,
    /// The value where no policy sets one.
    pub default: i64,
}

const fn setting(name: &'static str, default: i64) -> Setting {
    Setting { name, default }
}

/// Seconds until an unlinked turn is archived. Only apply reads the default, because a leader sweeps only where [`ages`] holds.
pub const TTL: Setting = setting("transcripts.default_ttl_secs", 30 * 86_400);
/// Seconds until an archived turn is pruned.
pub const GRACE: Setting = setting("transcripts.archive_grace_secs", 7 * 86_400);
/// The largest turn that is stored or fetched, in bytes.
pub const CAP: Setting = setting("transcripts.max_decompressed_bytes", 16 << 20);
/// Seconds between background sweeps.
pub const SWEEP_INTERVAL: Setting = setting("transcripts.sweep.interval_secs", 600);
/// Turns in one sweep command.
pub const SWEEP_ROWS: Setting = setting("transcripts.sweep.batch_rows", 256);
/// Bytes of text in one sweep command.
pub const SWEEP_BYTES: Setting = setting("transcripts.sweep.batch_bytes", 16 << 20);
/// Steps along `reflects_on` in a replay.
pub const REFLECTION_DEPTH: Setting = setting("replay.max_reflection_depth", 3);

/// Every setting above.
pub const ALL: [Setting; 7] = [
    TTL,
    GRACE,
    CAP,
    SWEEP_INTERVAL,
    SWEEP_ROWS,
    SWEEP_BYTES,
    REFLECTION_DEPTH,
];

/// Whether conversations age in a namespace, which they do only where a period was set.
pub fn ages(policies: &Policies, namespace: &str) -> bool {
    policies.number(TTL.name, namespace).is_some()
}

/// Whether they age in any namespace.
pub fn any_ages(policies: &Policies) -> bool {
    policies.tenant.settings.contains_key(TTL.name) || policies.cluster.settings.contains_key(TTL.name)
}

impl Setting {
    /// The value in force for a namespace.
    pub fn get(self, policies: &Policies, namespace: &str) -> u64 {
        u64::try_from(policies.number(self.name, namespace).unwrap_or(self.default)).unwrap_or(0)
    }

    /// For a duration in seconds: what began strictly before the result is due. `None` while ageing is off.
    pub fn cutoff(self, policies: &Policies, namespace: &str, now: Millis) -> Option<Millis> {
        let seconds = policies.number(self.name, namespace).unwrap_or(self.default);
        let cutoff = Millis(now.0.saturating_sub(seconds.saturating_mul(Millis::SECOND)));
        policies.has_section(SECTION).then_some(cutoff)
    }
}
