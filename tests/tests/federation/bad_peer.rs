//! A broken peer is refused with a typed error, a log line and a metric, and harms nobody else.

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{Peer, Record, RecordKey, Shipped, Validity, Value};
use waggle_domain::graph::memory::{Memory, Vector, VectorDraft};
use waggle_federation::tls::{self, SiteKey};
use waggle_federation::{Code, connect, frame, quinn};
use waggle_proto::wire::federation::{Batch, Checkpoint, Inventory, Request, Response, Summary};
use waggle_proto::wire::site::Verified;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::{machine, metrics};

use super::fake_peer::{FakePeer, batch, invite, response};

const DECODE_BUDGET: u64 = 128 << 20;

struct Scene {
    dev: Dev,
    site: Site,
    peer: FakePeer,
    /// A memory of the site's own, as the peer received it.
    genuine: Shipped,
    private: MemoryId,
    folder: tempfile::TempDir,
}

impl Scene {
    async fn new() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let dev = Dev::start(&folder.path().join("a"))?;
        let site = Site::of(&dev.ready)?;
        let private = site
            .store("private", "The private marker is quince")
            .await?
            .as_str()
            .context("an id")?
            .parse()?;
        site.store("shared", "The genuine fact").await?;
        let peer = FakePeer::join(&site).await?;
        let has_vector = |shipped: &Shipped| matches!(shipped.vector, VectorDraft::Ready(_));
        let genuine =
            eventually(async || peer.records().await?.into_iter().find(has_vector).context("a memory")).await?;
        Ok(Self {
            dev,
            site,
            peer,
            genuine,
            private,
            folder,
        })
    }

    /// A valid memory of the peer, before `change`.
    fn memory(&self, number: u8, change: impl FnOnce(&mut Memory)) -> Shipped {
        let mut shipped = self.genuine.clone();
        let head = &mut shipped.record.heads[0];
        head.id.site = "fake".into();
        let Value::Memory(memory) = &mut head.value else {
            panic!("a memory")
        };
        (memory.id, memory.content) = (MemoryId::from_bytes([number; 16]), format!("planted {number}"));
        (memory.author.0, memory.statement.canonical) = ("site:fake/key:k".into(), None);
        change(memory);
        (shipped.record.key, shipped.record.projects) =
            (RecordKey::Memory(memory.id), [memory.scope.project_key()].into());
        shipped
    }

    async fn counted(&self, code: &str) -> Result<usize> {
        let page = metrics::page(&self.dev.admin_url).await?;
        let sum = |name| metrics::sum(&page, name, code) as usize;
        Ok(sum("waggle_federation_errors_total") + sum("waggle_federation_refused_records_total"))
    }

    async fn reported(&self, code: &str, at_least: usize) -> Result<()> {
        eventually(async || {
            ensure!(
                self.counted(code).await? >= at_least,
                "{code} is counted fewer than {at_least} times"
            );
            ensure!(
                std::fs::read_to_string(self.folder.path().join("a.log"))?.contains(code),
                "{code} is not logged"
            );
            Ok(())
        })
        .await
    }

    /// Answers the site's next pull. Returns the stream of the one after, which shows that the batch is committed.
    async fn deliver(&self, records: &[Shipped]) -> Result<quinn::SendStream> {
        let (mut send, from) = self.peer.next_pull().await?;
        frame::write(&mut send, response(batch(from, records))).await?;
        let (send, reached) = self.peer.next_pull().await?;
        assert_eq!(reached.sequence, from.sequence + 1);
        Ok(send)
    }
}

fn with(mut shipped: Shipped, change: impl FnOnce(&mut Record, &mut Vector)) -> Shipped {
    let VectorDraft::Ready(vector) = &mut shipped.vector else {
        panic!("a vector")
    };
    change(&mut shipped.record, vector);
    shipped
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_records_are_quarantined_and_the_rest_is_merged() -> Result<()> {
    let scene = Scene::new().await?;
    let (site, private) = (&scene.site, scene.private);
    let valid = |number| scene.memory(number, |_| {});
    let aimed = |key, value| with(valid(0), |record, _| (record.key, record.heads[0].value) = (key, value));
    let closed = Validity {
        from: Millis(1),
        from_stated: true,
        to: Some(Millis(2)),
        due: None,
        superseded_by: None,
    };
    let other = MemoryId::from_bytes([99; 16]);
    let mut evidence = scene.peer.records().await?.pop().context("evidence")?;
    evidence.record.heads[0].id.site = "fake".into();
    let Value::Evidence(of, _) = &mut evidence.record.heads[0].value else {
        panic!("evidence")
    };
    *of = private;
    let cases = [
        (
            "invalid_vector",
            with(valid(1), |_, vector| vector.scale_bits = f32::NAN.to_bits()),
        ),
        (
            "invalid_vector",
            with(valid(2), |_, vector| vector.scale_bits = f32::INFINITY.to_bits()),
        ),
        (
            "invalid_vector",
            with(valid(3), |_, vector| vector.scale_bits = 1e9_f32.to_bits()),
        ),
        ("invalid_vector", with(valid(4), |_, vector| vector.components.fill(0))),
        (
            "invalid_vector",
            with(valid(5), |_, vector| vector.components.truncate(3)),
        ),
        (
            "forged_origin",
            with(valid(6), |record, _| record.heads[0].id.site = "third".into()),
        ),
        (
            "forged_origin",
            with(valid(7), |record, _| record.heads[0].id.site = "a".into()),
        ),
        (
            "forged_origin",
            scene.memory(8, |memory| memory.author.0 = "key:local".into()),
        ),
        (
            "outside_policy",
            scene.memory(9, |memory| memory.scope.project = "private".into()),
        ),
        (
            "outside_policy",
            with(scene.memory(10, |memory| memory.id = private), |record, _| {
                record.heads.clear()
            }),
        ),
        (
            "outside_policy",
            aimed(RecordKey::Validity(private), Value::Validity(closed)),
        ),
        (
            "outside_policy",
            aimed(
                RecordKey::Merge(other),
                Value::Merged {
                    into: private,
                    text: Default::default(),
                },
            ),
        ),
        (
            "outside_policy",
            aimed(
                RecordKey::link(other, Relationship::Contradicts, private),
                Value::Removed,
            ),
        ),
        (
            "outside_policy",
            aimed(RecordKey::Turn(TurnId::from_bytes([1; 16])), Value::Removed),
        ),
        ("outside_policy", evidence),
        (
            "invalid_record",
            with(
                scene.memory(11, |memory| memory.scope.project = "private".into()),
                |record, _| record.projects = ["shared".into()].into(),
            ),
        ),
        (
            "invalid_record",
            scene.memory(12, |memory| memory.content = "planted ".repeat(9_000)),
        ),
        (
            "invalid_record",
            with(valid(13), |record, _| record.heads[0].id.stamp.wall = Millis(i64::MIN)),
        ),
    ];
    let good = with(
        scene.memory(20, |memory| memory.content = "A good fact".into()),
        |record, _| record.heads[0].id.stamp.logical = u32::MAX,
    );
    let records: Vec<_> = cases.iter().map(|(_, shipped)| shipped.clone()).chain([good]).collect();
    // The second delivery is a replay, and changes nothing.
    scene.deliver(&records).await?;
    let pull = scene.deliver(&records).await?;

    let listed = site.run("quarantine list fake").await?;
    let listed = listed["records"].as_array().context("records")?;
    assert_eq!(listed.len(), cases.len());
    for (reason, shipped) in &cases {
        let key = shipped.record.key.to_string();
        assert!(
            listed
                .iter()
                .any(|entry| entry["record"] == key && entry["reason"] == *reason),
            "{key}: {listed:?}"
        );
        scene.reported(reason, 1).await?;
    }
    for (text, expected) in [("A good fact", true), ("quince", true), ("planted", false)] {
        site.holds(text, expected).await?;
    }

    let retry = format!("quarantine retry fake {}", valid(1).record.key);
    let respond = async |responses: Vec<Response>| {
        for response in responses {
            frame::write(&mut scene.peer.next().await?.0, response).await?;
        }
        Ok(())
    };
    let fetched = |shipped| response(batch(Checkpoint::default(), &[shipped]));
    tokio::try_join!(site.run(&retry), respond(vec![fetched(valid(1))]))?;
    site.holds("planted 1", true).await?;
    assert_eq!(site.run("quarantine drop fake").await?["removed"], cases.len() - 1);

    // A deletion that the feed never delivered is found and repaired, and the memory cannot come back.
    let deleted = with(valid(1), |record, _| record.heads.clear());
    let records = vec![Summary {
        generation: 0,
        key: deleted.record.key.to_bytes(),
        ..Summary::default()
    }];
    let inventory = Response {
        inventory: Some(Inventory { records, next: None }),
        format: 9,
        ..Response::default()
    };
    let outbound = Response {
        verified: Some(Verified::default()),
        format: 9,
        ..Response::default()
    };
    let (verified, ()) = tokio::try_join!(
        site.run("verify fake"),
        respond(vec![inventory, fetched(deleted), outbound])
    )?;
    assert_eq!(verified["feeds"][0]["repaired"], 1);
    drop(pull);
    scene
        .deliver(&[with(valid(1), |record, _| record.heads[0].id.stamp.wall.0 += 1_000)])
        .await?;
    site.holds("planted", false).await?;
    scene.dev.stop()
}

fn zeros(mebibytes: usize, window_log: u32) -> Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(vec![1], 1)?;
    encoder.include_checksum(true)?;
    encoder.window_log(window_log)?;
    for _ in 0..mebibytes {
        encoder.write_all(&vec![0; 1 << 20])?;
    }
    Ok(encoder.finish()?)
}

fn framed(frame: &[u8]) -> Vec<u8> {
    [&(frame.len() as u32).to_be_bytes(), frame].concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_batches_and_floods_move_no_checkpoint_and_stop_no_other_peer() -> Result<()> {
    let mut scene = Scene::new().await?;
    let healthy = Dev::start(&scene.folder.path().join("b"))?;
    let b = Site::of(&healthy.ready)?;
    scene.site.join(&b, None).await?;
    scene.site.run("share b shared").await?;
    b.run("share a shared").await?;
    for _ in 0..2 {
        scene.deliver(&[]).await?;
    }
    let at = |sequence| Checkpoint {
        sequence,
        ..Checkpoint::default()
    };
    let planted = [scene.memory(1, |_| {})];
    let sent = |batch| framed(&frame::encode(&response(batch)));
    let dated = |wall| {
        sent(batch(
            at(2),
            &[with(planted[0].clone(), |record, _| {
                record.heads[0].id.stamp.wall = wall
            })],
        ))
    };
    // One record of a million empty revisions.
    let nested = [&[0x0a, 0x80, 0x89, 0x7a][..], &[0x1a, 0].repeat(1_000_000)].concat();
    let bomb = framed(&zeros(1_024, 23)?);
    let cases = [
        (Code::Decompression, bomb.clone()),
        (Code::Decompression, framed(&zeros(2, 20)?)),
        (Code::Decompression, framed(&zeros(1, 27)?)),
        (
            Code::Decompression,
            framed(&[zeros(1, 20)?, zeros(1, 20)?[1..].repeat(500)].concat()),
        ),
        (Code::Decompression, framed(&[1, 0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0])),
        // Declares a gibibyte, and holds nothing.
        (
            Code::Decompression,
            framed(&[1, 0x28, 0xb5, 0x2f, 0xfd, 0xa4, 0, 0, 0, 0x40, 1, 0, 0]),
        ),
        (Code::TooLarge, u32::MAX.to_be_bytes().to_vec()),
        (
            Code::TooLarge,
            sent(Batch {
                records: vec![Vec::new(); 1_001],
                ..batch(at(2), &[])
            }),
        ),
        (
            Code::Malformed,
            sent(Batch {
                records: vec![nested],
                ..batch(at(2), &[])
            }),
        ),
        (
            Code::Malformed,
            sent(Batch {
                echoes: vec![Summary::default(); 1_000_000],
                ..batch(at(2), &[])
            }),
        ),
        (Code::SequenceGap, sent(batch(at(3), &planted))),
        (Code::SequenceGap, sent(batch(at(1), &planted))),
        (
            Code::SequenceGap,
            sent(Batch {
                to: Some(at(1)),
                ..batch(at(2), &planted)
            }),
        ),
        (
            Code::SequenceGap,
            sent(Batch {
                to: Some(at(u64::MAX)),
                head: u64::MAX,
                ..batch(at(2), &planted)
            }),
        ),
        (
            Code::ClockAhead,
            dated(planted[0].record.heads[0].id.stamp.wall.plus(Millis::DAY)),
        ),
        (Code::ClockAhead, dated(Millis(i64::MAX))),
    ];
    let resident = machine::resident_bytes(scene.dev.pid())?;
    for (code, bytes) in cases {
        scene.peer.reconnect().await?;
        let before = scene.counted(code.word()).await?;
        let (mut send, _) = scene.peer.next_pull().await?;
        send.write_all(&bytes).await?;
        scene.reported(code.word(), before + 1).await?;
        assert_eq!(scene.peer.next_pull().await?.1, at(2));
    }

    // Bombs on many streams at once: the connection is closed.
    for _ in 0..64 {
        if let Ok((mut send, _)) = scene.peer.connection.open_bi().await {
            let _ = send.write_all(&bomb).await;
        }
    }
    tokio::time::timeout(Duration::from_secs(60), scene.peer.connection.closed()).await?;
    // A stream for each tenant that a peer may have: half never finish their request, half never read the response.
    scene.peer.reconnect().await?;
    let mut stalled = Vec::new();
    for number in 0..64 {
        let (mut send, receive) = scene.peer.connection.open_bi().await?;
        let request = framed(&frame::encode(&FakePeer::everything("dev")));
        send.write_all(&request[..request.len() - number % 2]).await?;
        stalled.push((send, receive));
    }
    b.store("shared", "The healthy peer carries on").await?;
    scene.site.holds("carries on", true).await?;
    scene.reported(Code::Timeout.word(), 32).await?;
    scene.site.holds("planted", false).await?;
    let grown = machine::peak_resident_bytes(scene.dev.pid())?.saturating_sub(resident);
    println!("peak resident memory grew by {} MiB", grown >> 20);
    assert!(grown <= DECODE_BUDGET, "{grown}");
    scene.dev.stop().and(healthy.stop())
}

#[derive(Debug)]
struct NoCertificate;

impl rustls::client::ResolvesClientCert for NoCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[rustls::SignatureScheme]) -> Option<Arc<rustls::sign::CertifiedKey>> {
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_crosses_with_a_peer_below_format_9_until_it_is_upgraded() -> Result<()> {
    let scene = Scene::new().await?;
    for format in [0, 8] {
        let request = Request {
            format,
            known_names: Some(0),
            ..FakePeer::everything("dev")
        };
        let refused = scene.peer.ask(request).await?;
        assert_eq!(
            (refused.error.as_str(), refused.batch, refused.rules),
            ("peer_outdated", None, None)
        );
    }

    let planted = [scene.memory(1, |_| {})];
    let (mut send, from) = scene.peer.next_pull().await?;
    let outdated = Response {
        format: 8,
        ..response(batch(from, &planted))
    };
    frame::write(&mut send, outdated).await?;
    eventually(async || {
        let feed = scene.site.feed("fake").await?;
        let error = feed["error"].as_str().unwrap_or_default();
        ensure!(
            error.contains("the link is paused") && error.contains("upgrade that site"),
            "{feed}"
        );
        Ok(())
    })
    .await?;
    assert!(!scene.site.export().await?.contains("planted 1"));

    let _next = scene.deliver(&planted).await?;
    assert!(scene.site.export().await?.contains("planted 1"));
    scene.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_pinned_key_gets_in_and_it_learns_nothing_unshared() -> Result<()> {
    let mut scene = Scene::new().await?;
    let (_, expiring) = invite(&scene.site, "late --ttl 1").await?;
    let (peer, stranger) = (&scene.peer, SiteKey::generate()?);
    assert!(!format!("{:?}", peer.records().await?).contains("quince"));
    for tenant in ["system", "absent", "../dev"] {
        assert_eq!(
            peer.ask(FakePeer::everything(tenant)).await?,
            Response {
                error: "not_shared".into(),
                not_receiving: true,
                format: 10,
                ..Response::default()
            }
        );
    }
    let refusal = async |key: &[u8], listener: &Peer, secret: &[u8]| {
        connect(key, listener, secret).await.err().map(|error| error.code)
    };
    let impostor = Peer {
        fingerprint: stranger.fingerprint(),
        ..peer.listener.clone()
    };
    assert_eq!(refusal(&peer.key, &impostor, &[]).await, Some(Code::Handshake));
    assert_eq!(
        refusal(&peer.key, &peer.listener, &expiring).await,
        Some(Code::BadInvitation),
        "one key, one name"
    );

    let (endpoint, address) = (
        quinn::Endpoint::client("127.0.0.1:0".parse()?)?,
        peer.listener.addresses[0].parse()?,
    );
    let usual = stranger.client_tls(&peer.listener.fingerprint)?;
    let (mut other_protocol, mut anonymous) = (usual.clone(), usual.clone());
    other_protocol.alpn_protocols = vec![b"waggle-fed/0".to_vec()];
    anonymous.client_auth_cert_resolver = Arc::new(NoCertificate);
    for config in [other_protocol, anonymous] {
        let ended = match endpoint
            .connect_with(tls::client(config)?, address, tls::SERVER_NAME)?
            .await
        {
            Ok(connection) => connection.closed().await,
            Err(error) => error,
        };
        assert!(matches!(ended, quinn::ConnectionError::ConnectionClosed(_)), "{ended}");
    }

    // Connections that never say hello: few are admitted, none gets 0-RTT, and all are closed at the handshake timeout.
    let mut resuming = usual;
    (resuming.enable_early_data, resuming.resumption) = (true, rustls::client::Resumption::default());
    let (config, mut silent) = (tls::client(resuming)?, Vec::new());
    for _ in 0..200 {
        let connecting = endpoint.connect_with(config.clone(), address, tls::SERVER_NAME)?;
        silent.extend(connecting.into_0rtt().err().context("0-RTT is off")?.await);
    }
    assert!((1..100).contains(&silent.len()), "{}", silent.len());
    assert!(!peer.records().await?.is_empty());
    futures::future::join_all(silent.iter().map(quinn::Connection::closed)).await;
    scene.reported(Code::Handshake.word(), 100).await?;

    // That timeout has outlasted the invitation.
    for (secret, code) in [
        (&[][..], Code::UnknownSite),
        (&peer.secret, Code::BadInvitation),
        (&expiring, Code::BadInvitation),
        (&[7; 32], Code::BadInvitation),
    ] {
        assert_eq!(refusal(&stranger.to_pkcs8(), &peer.listener, secret).await, Some(code));
        scene.reported(code.word(), 1).await?;
    }
    scene.peer.reconnect().await?;
    scene.site.run("remove fake").await?;
    assert!(
        scene
            .peer
            .connection
            .closed()
            .await
            .to_string()
            .contains("unknown_site")
    );
    assert_eq!(
        refusal(&scene.peer.key, &scene.peer.listener, &[]).await,
        Some(Code::UnknownSite)
    );
    scene.dev.stop()
}
