//! The certificate that a gateway presents to its clients. Its files can be replaced while the gateway runs.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use waggle_domain::base::time::Millis;

use super::{CertificateError, certificates_in, life, parse, read, read_key, ring_provider};
use crate::checked::access::HttpsConfig;
use crate::runtime::clock::Clock;

const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// Gives each handshake the most recent valid certificate.
pub struct HttpsCertificate {
    files: HttpsConfig,
    clock: Arc<dyn Clock>,
    current: ArcSwap<Loaded>,
}

struct Loaded {
    pair: Arc<CertifiedKey>,
    from: Millis,
    expires_at: Millis,
}

impl HttpsCertificate {
    /// Fails unless the certificate is valid now and the key belongs to it.
    pub fn load(files: HttpsConfig, clock: Arc<dyn Clock>) -> Result<Arc<Self>, CertificateError> {
        let current = ArcSwap::from_pointee(read_pair(&files, clock.wall())?);
        Ok(Arc::new(Self { files, clock, current }))
    }

    /// TLS 1.2 and 1.3, with HTTP/2 and HTTP/1.1.
    pub fn server_config(self: &Arc<Self>) -> Result<Arc<ServerConfig>, rustls::Error> {
        let resolver: Arc<Self> = Arc::clone(self);
        let mut config = ServerConfig::builder_with_provider(Arc::new(ring_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(resolver);
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }

    /// Reloads the files periodically and when `now` is notified, until `stop`. Invalid files change nothing.
    pub async fn watch(self: Arc<Self>, now: Arc<Notify>, stop: CancellationToken) {
        let mut reported: Option<String> = None;
        loop {
            let current = self.current.load_full();
            super::HttpsStatus::note_life(current.from, current.expires_at);
            tokio::select! {
                () = tokio::time::sleep(RELOAD_INTERVAL) => {}
                () = now.notified() => {}
                () = stop.cancelled() => return,
            }
            let this = Arc::clone(&self);
            let problem = match tokio::task::spawn_blocking(move || this.reload()).await {
                Ok(reloaded) => reloaded.err().map(|error| error.to_string()),
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = &problem
                && problem != reported
            {
                tracing::warn!(%error, "the HTTPS certificate files cannot be used; the loaded certificate stays in use");
            }
            reported = problem;
        }
    }

    fn reload(&self) -> Result<(), CertificateError> {
        let loaded = read_pair(&self.files, self.clock.wall())?;
        if loaded.pair.cert != self.current.load().pair.cert {
            let expires_at = loaded.expires_at;
            self.current.store(Arc::new(loaded));
            tracing::info!(%expires_at, "loaded a new HTTPS certificate");
        }
        Ok(())
    }
}

impl ResolvesServerCert for HttpsCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.current.load().pair))
    }
}

impl fmt::Debug for HttpsCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HttpsCertificate({})", self.files.certificate.display())
    }
}

fn read_pair(files: &HttpsConfig, now: Millis) -> Result<Loaded, CertificateError> {
    let path = &files.certificate;
    let bad_certificate = |why: String| CertificateError::Malformed {
        path: path.clone(),
        why,
    };
    let bad_key = |why: String| CertificateError::Malformed {
        path: files.key.clone(),
        why,
    };
    let pem = read(path).map_err(|error| match error {
        // The usual advice, `waggle cert`, does not make HTTPS certificates.
        CertificateError::Unreadable { source, .. } => bad_certificate(source.to_string()),
        other => other,
    })?;
    let chain = certificates_in(path, &pem)?;
    let (from, expires_at) = match chain.first() {
        Some(leaf) => life(&parse(path, leaf)?),
        None => return Err(bad_certificate("no certificate in PEM form".to_owned())),
    };
    if now < from {
        let path = path.clone();
        return Err(CertificateError::NotYet { path, from, now });
    }
    if now >= expires_at {
        return Err(bad_certificate(format!("expired at {expires_at}; renew it")));
    }
    let key_pem = read_key(&files.key).map_err(|error| match error {
        CertificateError::Unreadable { source, .. } => bad_key(source.to_string()),
        other => other,
    })?;
    let key = PrivateKeyDer::from_pem_slice(key_pem.as_bytes())
        .map_err(|error| bad_key(format!("no unencrypted private key in PEM form: {error}")))?;
    let pair = CertifiedKey::from_der(chain, key, &ring_provider()).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => CertificateError::OtherKey {
            key: files.key.clone(),
            certificate: path.clone(),
        },
        other => bad_key(format!("cannot be used with {}: {other}", path.display())),
    })?;
    Ok(Loaded {
        pair: Arc::new(pair),
        from,
        expires_at,
    })
}

/// Reads the PEM file of the authorities that an HTTPS client trusts, and returns each certificate as DER.
pub fn read_authorities(path: &std::path::Path) -> Result<Vec<Vec<u8>>, CertificateError> {
    let pem = crate::identity::read_text(path).map_err(|error| CertificateError::Malformed {
        path: path.to_owned(),
        why: format!("cannot be read as a PEM file: {error}"),
    })?;
    let mut authorities = Vec::new();
    for der in certificates_in(path, &pem)? {
        parse(path, &der)?;
        authorities.push(der.to_vec());
    }
    Ok(authorities)
}
