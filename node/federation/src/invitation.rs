//! Invitations: single-use secrets that carry the inviter's fingerprint and addresses.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use prost::Message;
use waggle_domain::federation::check_site_name;
use waggle_proto::wire::federation::Invitation;

use crate::{Code, Error};

const PREFIX: &str = "wgsite1_";
const CHECKSUM_BYTES: usize = 4;
/// Maximum number of addresses in an invitation.
pub const ADDRESSES_MAX: usize = 9;

pub fn new_secret() -> Result<Vec<u8>, Error> {
    let mut secret = vec![0; 32];
    getrandom::fill(&mut secret).map_err(|error| Code::Unavailable.with(error))?;
    Ok(secret)
}

/// What the registry keeps of a secret.
pub fn hash(secret: &[u8]) -> Vec<u8> {
    blake3::hash(secret).as_bytes().to_vec()
}

pub fn encode(invitation: &Invitation) -> String {
    let mut bytes = invitation.encode_to_vec();
    bytes.extend(hash(&bytes).into_iter().take(CHECKSUM_BYTES));
    format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
}

/// Reads an invitation. White space from a wrapped line or an editor is ignored.
pub fn decode(text: &str) -> Option<Invitation> {
    let text: String = text.trim_start_matches('\u{feff}').split_whitespace().collect();
    let bytes = URL_SAFE_NO_PAD.decode(text.strip_prefix(PREFIX)?).ok()?;
    let (body, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
    let invitation = Invitation::decode(body).ok()?;
    let is_valid = hash(body).starts_with(checksum)
        && check_site_name(&invitation.inviter)
            .and(check_site_name(&invitation.invitee))
            .is_ok()
        && invitation.inviter != invitation.invitee
        && check_addresses(&invitation.addresses).is_ok();
    is_valid.then_some(invitation)
}

pub fn check_addresses(addresses: &[String]) -> Result<(), String> {
    if !(1..=ADDRESSES_MAX).contains(&addresses.len()) {
        return Err(format!(
            "give 1 to {ADDRESSES_MAX} addresses at which the peer reaches this site, with --address HOST:PORT"
        ));
    }
    match addresses
        .iter()
        .find(|address| address.len() > 260 || !waggle_config::raw::is_remote(address))
    {
        Some(address) => Err(format!("'{}' is not HOST:PORT", address.escape_debug())),
        None => Ok(()),
    }
}

/// A fingerprint as people compare it.
pub fn show_fingerprint(fingerprint: &[u8]) -> String {
    if fingerprint.is_empty() {
        return String::new();
    }
    format!("SHA256:{}", STANDARD_NO_PAD.encode(fingerprint))
}

/// Reads the output of [`show_fingerprint`].
pub fn parse_fingerprint(text: &str) -> Option<Vec<u8>> {
    let bytes = STANDARD_NO_PAD.decode(text.trim().strip_prefix("SHA256:")?).ok()?;
    (bytes.len() == 32).then_some(bytes)
}
