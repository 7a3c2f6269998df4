//! What clients and browsers hold: signed references to a record, and encrypted values. The meta shard has neither.

use aes_gcm::aead::{Aead as _, Payload};
use aes_gcm::{Aes256Gcm, KeyInit as _};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

use crate::fault::Fault;
use crate::seal::keyed_hash;

pub(super) const CODE: &str = "wgc_";
pub(super) const REFRESH: &str = "wgr_";
pub(super) const DEVICE: &str = "wgd_";
pub(super) const SESSION: &str = "wgs_";

pub(super) fn random_bytes<const N: usize>() -> Result<[u8; N], Fault> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|_| Fault::internal())?;
    Ok(bytes)
}

/// 256 bits as 43 letters and digits.
pub(super) fn random() -> Result<String, Fault> {
    Ok(crate::seal::base62(&random_bytes::<32>()?, 43))
}

/// As PKCE's S256.
pub(super) fn digest(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(text))
}

pub(super) struct Keys {
    signing: [u8; 32],
    sealing: Aes256Gcm,
}

impl Keys {
    pub(super) fn new(key: [u8; 32]) -> Self {
        Self {
            signing: keyed_hash(&key, &[b"sign"]),
            sealing: Aes256Gcm::new(&keyed_hash(&key, &[b"seal"]).into()),
        }
    }

    /// A token of the kind that `prefix` says, for the record `name`. `detail` has no full stop.
    pub(super) fn sign(&self, prefix: &str, name: &str, detail: impl std::fmt::Display) -> String {
        let body = format!("{prefix}{name}.{detail}");
        format!(
            "{body}.{}",
            URL_SAFE_NO_PAD.encode(keyed_hash(&self.signing, &[body.as_bytes()]))
        )
    }

    /// The name and the detail of a genuine token of this kind.
    pub(super) fn verify<'a>(&self, prefix: &str, token: &'a str) -> Option<(&'a str, &'a str)> {
        let (body, mac) = token.rsplit_once('.')?;
        let is_genuine = keyed_hash(&self.signing, &[body.as_bytes()])
            .as_slice()
            .ct_eq(&URL_SAFE_NO_PAD.decode(mac).ok()?);
        body.strip_prefix(prefix)
            .filter(|_| is_genuine.into())?
            .rsplit_once('.')
    }

    /// Only the same `context` opens it.
    pub(super) fn seal(&self, context: &str, value: &impl Serialize) -> Result<String, Fault> {
        let (nonce, plain) = (
            random_bytes::<12>()?,
            serde_json::to_vec(value).map_err(|_| Fault::internal())?,
        );
        let sealed = self.sealing.encrypt(
            &nonce.into(),
            Payload {
                msg: &plain,
                aad: context.as_bytes(),
            },
        );
        Ok(URL_SAFE_NO_PAD.encode([&nonce[..], &sealed.map_err(|_| Fault::internal())?].concat()))
    }

    pub(super) fn open<T: DeserializeOwned>(&self, context: &str, sealed: &str) -> Option<T> {
        let bytes = URL_SAFE_NO_PAD.decode(sealed).ok()?;
        let (nonce, msg) = bytes.split_first_chunk::<12>()?;
        serde_json::from_slice(
            &self
                .sealing
                .decrypt(
                    &(*nonce).into(),
                    Payload {
                        msg,
                        aad: context.as_bytes(),
                    },
                )
                .ok()?,
        )
        .ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_holds_only_whole_for_its_kind_and_its_cluster() {
        let keys = Keys::new([1; 32]);
        let token = keys.sign(REFRESH, "acme.eu/p/1", 7);
        assert_eq!(keys.verify(REFRESH, &token), Some(("acme.eu/p/1", "7")));
        assert_eq!(keys.verify(CODE, &token), None);
        assert_eq!(keys.verify(CODE, &token.replace(REFRESH, CODE)), None);
        assert_eq!(keys.verify(REFRESH, &token.replace(".7.", ".8.")), None);
        assert_eq!(Keys::new([2; 32]).verify(REFRESH, &token), None);
        assert!((0..token.len()).all(|length| keys.verify(REFRESH, &token[..length]).is_none()));
        let sealed = keys.seal("one", &5).expect("randomness");
        assert_eq!(
            [keys.open("one", &sealed), keys.open("other", &sealed)],
            [Some(5), None]
        );
    }
}
