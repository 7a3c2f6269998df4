//! A peer whose every byte the test chooses, joined to a listener that the test started.

use std::time::Duration;

use anyhow::{Context, Result};
use tokio::time::timeout;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::federation::{Peer, Shipped};
use waggle_federation::quinn::{Connection, SendStream};
use waggle_federation::tls::SiteKey;
use waggle_federation::{connect, frame, invitation};
use waggle_proto::log::{decode_shipped, encode_shipped};
use waggle_proto::wire::federation::request::Kind;
use waggle_proto::wire::federation::{Batch, Checkpoint, Pull, Request, Response};
use waggle_proto::wire::site::Rule;
use waggle_tests::site::{Site, eventually};

pub(super) struct FakePeer {
    pub(super) key: Vec<u8>,
    pub(super) listener: Peer,
    pub(super) secret: Vec<u8>,
    pub(super) connection: Connection,
}

/// The listener and the secret of a new invitation.
pub(super) async fn invite(site: &Site, arguments: &str) -> Result<(Peer, Vec<u8>)> {
    let invited = site.run(&format!("invite {arguments} --as a")).await?;
    let invited = invited["invitation"]
        .as_str()
        .and_then(invitation::decode)
        .context("the invitation")?;
    Ok((
        Peer {
            fingerprint: invited.fingerprint,
            addresses: invited.addresses,
            ..Peer::default()
        },
        invited.secret,
    ))
}

impl FakePeer {
    pub(super) async fn join(site: &Site) -> Result<Self> {
        let (key, (listener, secret)) = (SiteKey::generate()?.to_pkcs8(), invite(site, "fake").await?);
        connect(&key, &listener, &secret).await?;
        site.run("share fake shared/*").await?;
        Ok(Self {
            connection: connect(&key, &listener, &[]).await?,
            key,
            listener,
            secret,
        })
    }

    pub(super) async fn reconnect(&mut self) -> Result<()> {
        self.connection = eventually(async || Ok(connect(&self.key, &self.listener, &[]).await?)).await?;
        Ok(())
    }

    pub(super) fn everything(tenant: &str) -> Request {
        let rule = Rule {
            pattern: "*".into(),
            send: true,
            receive: true,
            turns: true,
            transit: true,
        };
        Request {
            known_erased_texts: None,
            tenant: tenant.into(),
            rules: vec![rule],
            sources: None,
            format: FormatVersion::SERVED_MIN.0,
            has_team_rule: false,
            sends: Vec::new(),
            known_names: None,
            known_decisions: None,
            further_rules: Vec::new(),
            kind: Some(Kind::Pull(Pull {
                large: true,
                ..Pull::default()
            })),
        }
    }

    pub(super) async fn ask(&self, request: Request) -> Result<Response> {
        let (mut send, mut receive) = self.connection.open_bi().await?;
        frame::write(&mut send, request).await?;
        Ok(frame::read(&mut receive, frame::LARGE_BYTES_MAX).await?.0)
    }

    pub(super) async fn records(&self) -> Result<Vec<Shipped>> {
        let (batch, mut steps) = (
            self.ask(Self::everything("dev")).await?.batch.context("a batch")?,
            usize::MAX,
        );
        batch
            .records
            .iter()
            .map(|bytes| Ok(decode_shipped(bytes, &mut steps)?))
            .collect()
    }

    /// The site's next request.
    pub(super) async fn next(&self) -> Result<(SendStream, Kind)> {
        let (send, mut receive) = timeout(Duration::from_secs(60), self.connection.accept_bi()).await??;
        let (request, _) = frame::read::<Request>(&mut receive, frame::SMALL_BYTES_MAX).await?;
        Ok((send, request.kind.context("a kind")?))
    }

    /// Makes the site ask for a large batch. Returns the stream and the site's checkpoint.
    pub(super) async fn next_pull(&self) -> Result<(SendStream, Checkpoint)> {
        loop {
            let (mut send, Kind::Pull(pull)) = self.next().await? else {
                continue;
            };
            let from = pull.from.context("a checkpoint")?;
            if pull.large {
                return Ok((send, from));
            }
            frame::write(
                &mut send,
                response(Batch {
                    to: Some(from),
                    ..batch(from, &[])
                }),
            )
            .await?;
        }
    }
}

pub(super) fn batch(from: Checkpoint, records: &[Shipped]) -> Batch {
    let to = Checkpoint {
        sequence: from.sequence + 1,
        ..from
    };
    Batch {
        from: Some(from),
        to: Some(to),
        head: to.sequence,
        records: records.iter().map(encode_shipped).collect(),
        fetched: 1,
        has_attributes: true,
        has_facts: true,
        ..Batch::default()
    }
}

pub(super) fn response(batch: Batch) -> Response {
    Response {
        batch: Some(batch),
        format: FormatVersion::SERVED_MIN.0,
        ..Response::default()
    }
}
