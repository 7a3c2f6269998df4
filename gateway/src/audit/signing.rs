//! Signatures on audit chains. The Ed25519 key derives from the cluster secret, which gateways have and nodes do not.

use ed25519_dalek::{Signer as _, SigningKey, VerifyingKey};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::audit::{Chain, Hash, Head, Signature};

use super::event::{AuditHead, AuditSignature};
use crate::seal::keyed_hash;

/// What a signature asserts.
pub(super) struct Statement<'a> {
    pub(super) tenant: &'a TenantId,
    pub(super) chain: Chain,
    /// The chain's first event in a signed head. 0 in an event's signature, which therefore cannot pass for a head's.
    pub(super) first_seq: u64,
    pub(super) seq: u64,
    pub(super) hash: Hash,
}

impl Statement<'_> {
    fn text(&self, signed_at: Millis) -> String {
        let (chain, hash) = (self.chain.word(), hex::encode(self.hash));
        format!(
            "waggle audit v1 {} {chain} {} {} {hash} {}",
            self.tenant, self.first_seq, self.seq, signed_at.0
        )
    }

    pub(super) fn is_signed(&self, key: &VerifyingKey, signature: &Signature) -> bool {
        let text = self.text(signature.signed_at);
        ed25519_dalek::Signature::from_slice(&signature.bytes)
            .is_ok_and(|parsed| key.verify_strict(text.as_bytes(), &parsed).is_ok())
    }
}

pub(crate) struct AuditKey(SigningKey);

impl AuditKey {
    pub(crate) fn new(cluster_secret: &[u8]) -> Self {
        let seed = keyed_hash(cluster_secret, &[b"waggle audit signature v1"]);
        Self(SigningKey::from_bytes(&seed))
    }

    /// The signature to store with the newest event.
    pub(super) fn sign_newest(&self, tenant: &TenantId, chain: Chain, head: &Head, now: Millis) -> Signature {
        self.sign(tenant, chain, 0, head, now)
    }

    /// Fixes both ends of a chain, so that a copy of it cannot be shortened.
    pub(crate) fn sign_head(&self, tenant: &TenantId, chain: Chain, head: &Head, now: Millis) -> AuditHead {
        let first_seq = head.pruned.saturating_add(1);
        AuditHead {
            tenant_id: tenant.to_string(),
            chain: chain.word().to_owned(),
            first_seq,
            last_seq: head.seq,
            hash: hex::encode(head.hash),
            public_key: hex::encode(self.0.verifying_key().to_bytes()),
            signature: AuditSignature::new(&self.sign(tenant, chain, first_seq, head, now)),
        }
    }

    fn sign(&self, tenant: &TenantId, chain: Chain, first_seq: u64, head: &Head, now: Millis) -> Signature {
        let statement = Statement {
            tenant,
            chain,
            first_seq,
            seq: head.seq,
            hash: head.hash,
        };
        Signature {
            signed_at: now,
            bytes: self.0.sign(statement.text(now).as_bytes()).to_bytes().to_vec(),
        }
    }
}
