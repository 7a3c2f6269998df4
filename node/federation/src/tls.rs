//! Site keys and QUIC settings. TLS 1.3 only, both sides authenticated, no resumption and no 0-RTT.
//!
//! A site is its key. The self-signed certificate only carries that key, so its names and dates mean nothing.

use std::sync::Arc;
use std::time::Duration;

use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn::{Connection, TransportConfig, VarInt};
use rcgen::{CertificateParams, KeyPair, PKCS_ED25519, PublicKeyData};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{NoServerSessionStorage, ParsedCertificate};
use rustls::{DigitallySignedStruct, DistinguishedName, SignatureScheme};
use sha2::{Digest, Sha256};

use crate::{Code, Error, TENANTS_PER_PEER_MAX};

/// The protocol version. A later release offers its own beside this one.
const ALPN: &[u8] = b"waggle-fed/1";
pub const SERVER_NAME: &str = "site.waggle.invalid";

fn failed(error: impl std::fmt::Display) -> Error {
    Code::Handshake.with(error)
}

/// A site's key pair.
pub struct SiteKey(KeyPair);

impl SiteKey {
    pub fn generate() -> Result<Self, Error> {
        KeyPair::generate_for(&PKCS_ED25519).map(Self).map_err(failed)
    }

    pub fn from_pkcs8(bytes: &[u8]) -> Result<Self, Error> {
        KeyPair::try_from(bytes).map(Self).map_err(failed)
    }

    pub fn to_pkcs8(&self) -> Vec<u8> {
        self.0.serialize_der()
    }

    pub fn fingerprint(&self) -> Vec<u8> {
        Sha256::digest(self.0.subject_public_key_info()).to_vec()
    }

    fn certified(&self) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), Error> {
        let params = CertificateParams::new([SERVER_NAME.to_owned()]).map_err(failed)?;
        let certificate = params.self_signed(&self.0).map_err(failed)?;
        Ok((
            vec![certificate.der().clone()],
            PrivateKeyDer::Pkcs8(self.to_pkcs8().into()),
        ))
    }

    /// TLS settings for dialing the site with this fingerprint.
    pub fn client_tls(&self, pinned: &[u8]) -> Result<rustls::ClientConfig, Error> {
        let (chain, key) = self.certified()?;
        let mut tls = rustls::ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(failed)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Pinned(pinned.to_vec())))
            .with_client_auth_cert(chain, key)
            .map_err(failed)?;
        tls.alpn_protocols = vec![ALPN.to_vec()];
        tls.resumption = rustls::client::Resumption::disabled();
        Ok(tls)
    }

    pub(crate) fn server(&self) -> Result<quinn::ServerConfig, Error> {
        let (chain, key) = self.certified()?;
        let mut tls = rustls::ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(failed)?
            .with_client_cert_verifier(Arc::new(HoldsItsKey))
            .with_single_cert(chain, key)
            .map_err(failed)?;
        tls.alpn_protocols = vec![ALPN.to_vec()];
        tls.session_storage = Arc::new(NoServerSessionStorage {});
        tls.send_tls13_tickets = 0;
        let mut config = quinn::ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls).map_err(failed)?));
        config
            .transport_config(transport())
            .migration(false)
            .max_incoming(64)
            .incoming_buffer_size(64 << 10)
            .incoming_buffer_size_total(4 << 20);
        Ok(config)
    }
}

/// QUIC settings for dialing.
pub fn client(tls: rustls::ClientConfig) -> Result<quinn::ClientConfig, Error> {
    let mut config = quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls).map_err(failed)?));
    config.transport_config(transport());
    Ok(config)
}

/// Until [`widen`], a connection has room for a Hello only.
fn transport() -> Arc<TransportConfig> {
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(VarInt::from_u32(1))
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .receive_window(VarInt::from_u32(16 << 10))
        .stream_receive_window(VarInt::from_u32(1 << 20))
        .send_window(8 << 20)
        .datagram_receive_buffer_size(None)
        .max_idle_timeout(Some(VarInt::from_u32(10_000).into()))
        .keep_alive_interval(Some(Duration::from_secs(2)));
    Arc::new(transport)
}

/// Gives an authenticated connection its working limits.
pub(crate) fn widen(connection: &Connection) {
    connection.set_max_concurrent_bi_streams(VarInt::from_u32(TENANTS_PER_PEER_MAX as u32 + 16));
    connection.set_receive_window(VarInt::from_u32(8 << 20));
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(waggle_config::certificates::ring_provider())
}

fn fingerprint(certificate: &CertificateDer<'_>) -> Result<Vec<u8>, rustls::Error> {
    Ok(Sha256::digest(ParsedCertificate::try_from(certificate)?.subject_public_key_info()).to_vec())
}

/// The fingerprint of the key that the other end proved it holds.
pub(crate) fn peer_fingerprint(connection: &Connection) -> Option<Vec<u8>> {
    let chain = connection
        .peer_identity()?
        .downcast::<Vec<CertificateDer<'static>>>()
        .ok()?;
    fingerprint(chain.first()?).ok()
}

macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            Err(rustls::PeerIncompatible::Tls13RequiredForQuic.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            verify_tls13_signature(
                message,
                certificate,
                signed,
                &provider().signature_verification_algorithms,
            )
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }
    };
}

#[derive(Debug)]
struct Pinned(Vec<u8>);

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if fingerprint(certificate)? != self.0 {
            return Err(rustls::Error::General(
                "the site's key is not the pinned one".to_owned(),
            ));
        }
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}

/// The listener compares the key with the registry after the handshake, because an invited site's key is not in it yet.
#[derive(Debug)]
struct HoldsItsKey;

impl ClientCertVerifier for HoldsItsKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        fingerprint(certificate).map(|_| ClientCertVerified::assertion())
    }

    verify_signatures!();
}
