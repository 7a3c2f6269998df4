//! Verifies the signatures of JWTs with ring. jsonwebtoken's own providers would link aws-lc or a second set of ciphers.

use jsonwebtoken::crypto::{CryptoProvider, JwtSigner, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::{ErrorKind, Result};
use jsonwebtoken::signature::{Error as SignatureError, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind, EncodingKey};
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: no_signer,
    verifier_factory: verifier,
    // Only the conversion of a key to a JWK needs these, and the gateway makes none.
    key_utils: KeyUtils::new_unimplemented(),
};

/// Call it before the first token is decoded.
pub(super) fn install() {
    // A program that embeds the gateway may have a provider already, which then serves both.
    if CryptoProvider::try_get_default().is_none() {
        // An error means that another thread was first.
        PROVIDER.install_default().ok();
    }
}

/// The gateway's own tokens are not JWTs.
fn no_signer(_: &Algorithm, _: &EncodingKey) -> Result<Box<dyn JwtSigner>> {
    Err(ErrorKind::UnsupportedAlgorithm.into())
}

enum Scheme {
    Rsa(&'static RsaParameters),
    Curve(&'static dyn VerificationAlgorithm),
}

struct RingVerifier {
    algorithm: Algorithm,
    scheme: Scheme,
    key: DecodingKey,
}

fn verifier(algorithm: &Algorithm, key: &DecodingKey) -> Result<Box<dyn JwtVerifier>> {
    let scheme = match algorithm {
        Algorithm::RS256 => Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        Algorithm::RS384 => Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        Algorithm::RS512 => Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        Algorithm::PS256 => Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
        Algorithm::PS384 => Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
        Algorithm::PS512 => Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
        Algorithm::ES256 => Scheme::Curve(&signature::ECDSA_P256_SHA256_FIXED),
        Algorithm::ES384 => Scheme::Curve(&signature::ECDSA_P384_SHA384_FIXED),
        Algorithm::EdDSA => Scheme::Curve(&signature::ED25519),
        // With HMAC, anybody could sign a token by using a published key as the secret.
        _ => return Err(ErrorKind::UnsupportedAlgorithm.into()),
    };
    if key.family() != algorithm.family() {
        return Err(ErrorKind::InvalidKeyFormat.into());
    }
    Ok(Box::new(RingVerifier {
        algorithm: *algorithm,
        scheme,
        key: key.clone(),
    }))
}

impl Verifier<Vec<u8>> for RingVerifier {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> std::result::Result<(), SignatureError> {
        let verified = match (&self.scheme, self.key.kind()) {
            (Scheme::Rsa(parameters), DecodingKeyKind::RsaModulusExponent { n, e }) => {
                RsaPublicKeyComponents { n, e }.verify(parameters, message, signature)
            }
            (Scheme::Curve(curve), DecodingKeyKind::SecretOrDer(point)) => {
                UnparsedPublicKey::new(*curve, point).verify(message, signature)
            }
            // A JWK set yields no key of another shape.
            _ => return Err(SignatureError::new()),
        };
        verified.map_err(|_| SignatureError::new())
    }
}

impl JwtVerifier for RingVerifier {
    fn algorithm(&self) -> Algorithm {
        self.algorithm
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use serde_json::Value;

    use super::*;

    struct Case {
        algorithm: Algorithm,
        key: DecodingKey,
        signature: Vec<u8>,
    }

    /// OpenSSL signed the word "message" with each algorithm, and with keys that were then discarded.
    fn cases() -> Vec<Case> {
        let file: Value = serde_json::from_str(include_str!("../../tests/signatures.json")).unwrap();
        let mut cases = Vec::new();
        for group in file.as_array().unwrap() {
            let jwk = serde_json::from_value(group["key"].clone()).unwrap();
            for (algorithm, signature) in group["signatures"].as_object().unwrap() {
                cases.push(Case {
                    algorithm: algorithm.parse().unwrap(),
                    key: DecodingKey::from_jwk(&jwk).unwrap(),
                    signature: URL_SAFE_NO_PAD.decode(signature.as_str().unwrap()).unwrap(),
                });
            }
        }
        cases
    }

    fn accepts(algorithm: Algorithm, case: &Case, message: &[u8]) -> bool {
        verifier(&algorithm, &case.key).is_ok_and(|verifier| verifier.verify(message, &case.signature).is_ok())
    }

    #[test]
    fn a_signature_holds_only_for_its_message_and_its_algorithm() {
        let cases = cases();
        assert_eq!(cases.len(), 9);
        for case in &cases {
            assert!(!accepts(case.algorithm, case, b"massage"), "{:?}", case.algorithm);
            for other in &cases {
                let is_same = other.algorithm == case.algorithm;
                let names = (case.algorithm, other.algorithm);
                assert_eq!(accepts(other.algorithm, case, b"message"), is_same, "{names:?}");
            }
        }
    }

    #[test]
    fn hmac_is_refused() {
        let secret = DecodingKey::from_secret(b"published").unwrap();
        assert!(verifier(&Algorithm::HS256, &secret).is_err());
    }
}
