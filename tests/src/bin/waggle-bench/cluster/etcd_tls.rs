//! Certificates with which etcd does what our processes always do: TLS 1.3, certificates on both sides, for clients and
//! among its members.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose, SanType};
use tonic::transport::Channel;
use waggle_config::certificates::{self, Role, Subject};
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::{Clock as _, System};

/// All members have one certificate, since all are at one address.
const MEMBER: Subject = Subject {
    role: Role::Node,
    id: 1,
};
const CLIENT: Subject = Subject {
    role: Role::Gateway,
    id: 1,
};

pub(crate) struct EtcdTls {
    ca: PathBuf,
    certificate: PathBuf,
    key: PathBuf,
    tls: PeerTls,
}

impl EtcdTls {
    pub(crate) fn prepare(folder: &Path) -> Result<Self> {
        std::fs::create_dir_all(folder).context("make a directory for certificates")?;
        let clock = System::new();
        certificates::create_ca(folder, clock.wall()).context("make an authority")?;
        let client = certificates::create(folder, CLIENT, clock.wall()).context("make the client's certificate")?;
        let member = certificates::files(folder, MEMBER);
        let ca = std::fs::read_to_string(&member.ca).context("read the authority")?;
        let ca_key = std::fs::read_to_string(folder.join("ca.key")).context("read the authority's key")?;
        let issuer = Issuer::from_ca_cert_pem(&ca, KeyPair::from_pem(&ca_key)?)?;
        let mut params = CertificateParams::default();
        // Ours ask for the name, etcd's members for the address.
        params.subject_alt_names = vec![
            SanType::DnsName(MEMBER.dns_name().try_into()?),
            SanType::URI(MEMBER.uri().try_into()?),
            SanType::IpAddress([127, 0, 0, 1].into()),
        ];
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let made = params.signed_by(&key, &issuer)?;
        std::fs::write(&member.certificate, made.pem()).context("write the members' certificate")?;
        std::fs::write(&member.key, key.serialize_pem()).context("write the members' key")?;
        Ok(Self {
            ca: member.ca,
            certificate: member.certificate,
            key: member.key,
            tls: PeerTls::load(client, Role::Gateway, Arc::new(System::new()))
                .context("read the client's certificate")?,
        })
    }

    pub(crate) fn channel(&self, address: &str) -> Result<Channel> {
        Ok(self.tls.channel(MEMBER, address)?)
    }

    /// What etcd is started with.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let path = |path: &Path| path.display().to_string();
        let (ca, certificate, key) = (path(&self.ca), path(&self.certificate), path(&self.key));
        vec![
            format!("--trusted-ca-file={ca}"),
            format!("--cert-file={certificate}"),
            format!("--key-file={key}"),
            "--client-cert-auth".to_owned(),
            format!("--peer-trusted-ca-file={ca}"),
            format!("--peer-cert-file={certificate}"),
            format!("--peer-key-file={key}"),
            "--peer-client-cert-auth".to_owned(),
        ]
    }
}
