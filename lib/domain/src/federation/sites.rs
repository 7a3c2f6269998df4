//! This site's identity and its peers: one row of the meta shard, replaced by compare-and-set.

use std::fmt;

use crate::base::time::Millis;

const NAME_BYTES_MAX: usize = 40;

/// The site registry.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Sites {
    /// Counts changes; 0 before the first invitation.
    pub version: u64,
    /// The name of this site.
    pub name: String,
    /// The site's private key, as PKCS #8. Every node needs it, because any node may hold a connection.
    pub private_key: Vec<u8>,
    /// The site's first private key, once it has been rotated. No peer accepts it, but it still authenticates the site's own
    /// revisions when a peer returns them. Needs format 3.
    pub first_key: Vec<u8>,
    pub peers: Vec<Peer>,
    /// Removed peers, oldest first. Records carry their names, so only the same key may join under one again.
    pub removed: Vec<Peer>,
}

impl Sites {
    /// Maximum number of peers.
    pub const PEERS_MAX: usize = 32;

    /// Size of `removed`.
    pub const REMOVED_MAX: usize = 256;

    /// Whether a name belonged to a site with another key.
    pub fn is_taken(&self, name: &str, fingerprint: &[u8]) -> bool {
        let mut removed = self.removed.iter();
        removed.any(|peer| peer.name == name && peer.fingerprint != fingerprint)
    }

    pub fn peer(&self, name: &str) -> Option<&Peer> {
        self.peers.iter().find(|peer| peer.name == name)
    }
}

impl fmt::Debug for Sites {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sites")
            .field("version", &self.version)
            .field("name", &self.name)
            .field("peers", &self.peers)
            .finish_non_exhaustive()
    }
}

/// Another site.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    pub name: String,
    /// SHA-256 of its public key. Empty until it accepts its invitation.
    pub fingerprint: Vec<u8>,
    /// Where this site dials it. Empty if it dials this site.
    pub addresses: Vec<String>,
    pub paused: bool,
    /// The hash of its latest invitation's secret, or empty.
    pub invitation: Vec<u8>,
    /// Zero once the invitation is used.
    pub invitation_expires: Millis,
}

/// Checks a site name, which appears in keys, authors and metric labels.
pub fn check_site_name(name: &str) -> Result<(), String> {
    let is_plain = name
        .bytes()
        .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_'));
    if is_plain && (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.starts_with('-') {
        return Ok(());
    }
    Err(format!(
        "a site name has 1 to {NAME_BYTES_MAX} characters of a-z, 0-9, '-' and '_', and does not start with '-'"
    ))
}
