//! Responds to a peer's request from a tenant's rows. The share policy is applied here, at the sender.

use prost::Message;
use waggle_domain::base::id::TenantId;
use waggle_domain::federation::Capabilities;
use waggle_domain::federation::{Action, Pulled, Record, RecordKey, Revision, Sites};
use waggle_domain::query::federation::feed::{Outbound, Summary, attributes_digest, digest, has_local_aliases};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::log::{encode_revision, encode_shipped};
use waggle_proto::wire::federation::request::Kind;
use waggle_proto::wire::federation::{Batch, Inventory, Request, Response};

use crate::error::check_format;
use crate::frame::{LARGE_BYTES_MAX, SMALL_BYTES_MAX};
use crate::{Code, Error, convert};

/// A large batch takes no further record beyond this size, which bounds how long one log entry occupies a shard.
pub(crate) const BATCH_BYTES: usize = 1 << 20;
/// Room for the fields around the records.
const ENVELOPE_BYTES: usize = 4_096;

/// The feed under the terms of a request.
pub fn feed_for<'a>(rows: TenantRows<'a>, peer: &'a str, request: &Request) -> Result<Outbound<'a>, Error> {
    // In a rolling upgrade, the connection may be at a node of release 0.8.0, which lets such a peer in.
    check_format(request.format)?;
    let feed = Outbound::new(rows, peer, None).with_rules_of_peer(convert::sharing_of(&request.rules)?);
    let capabilities = Capabilities::current(request.has_team_rule);
    Ok(feed.with_sources(Some(convert::sources_of(request)), Some(capabilities)))
}

pub fn respond(rows: TenantRows<'_>, sites: &Sites, peer: &str, request: &Request) -> Result<Response, Error> {
    let feed = feed_for(rows, peer, request)?;
    let feed = match &request.kind {
        Some(Kind::Pull(pull)) => feed.continuing(convert::checkpoint_of(pull.from.unwrap_or_default())),
        _ => feed,
    };
    if !feed.sends() {
        return Err(Code::NotShared.into());
    }
    let signer = Signer::new(sites, rows.tenant());
    let mut packer = Packer {
        rows,
        feed: &feed,
        signer,
        batch: Batch::default(),
        bytes_max: response_bytes_max(request),
        bytes: ENVELOPE_BYTES,
    };
    match &request.kind {
        Some(Kind::Pull(pull)) => {
            let from = feed.resume(convert::checkpoint_of(pull.from.unwrap_or_default()));
            let to = feed.read(from, |record| {
                if feed.is_echo(&record) && !pull.recover {
                    packer.echo(&record)
                } else {
                    packer.record(record)
                }
            });
            packer.batch.from = Some(convert::checkpoint(from));
            packer.batch.to = Some(convert::checkpoint(to));
            packer.batch.head = rows.feed_state().unwrap_or_default().head;
        }
        Some(Kind::Fetch(wanted)) => {
            for key in convert::keys_of(&wanted.keys)? {
                if feed.record(key).is_some_and(|record| !packer.record(record)) {
                    break;
                }
                packer.batch.fetched += 1;
            }
        }
        Some(Kind::Inventory(after)) => {
            let (records, next) = feed.inventory(*after);
            let with_digest = |summary: Summary| {
                // Where a third site's revision is withheld, the two graphs may rightly differ.
                let is_whole = rows
                    .record(summary.key)
                    .is_some_and(|record| record.heads.len() == summary.heads.len());
                let digest = if is_whole && !has_local_aliases(rows, summary.key) {
                    digest(rows, summary.key)
                } else {
                    0
                };
                let has_attributes = matches!(summary.key, RecordKey::Memory(_) | RecordKey::Attributes(_));
                let sent = has_attributes.then(|| feed.record(summary.key)).flatten();
                let mut summary = convert::summary(summary, digest);
                summary.attributes_digest = sent.map_or(0, |record| attributes_digest(&record, &sites.name));
                summary
            };
            let records = records.into_iter().map(with_digest).collect();
            return Ok(Response {
                inventory: Some(Inventory { records, next }),
                ..Response::default()
            });
        }
        Some(Kind::Verify(_) | Kind::Erased(_)) | None => return Err(Code::Malformed.with("unknown request")),
    }
    Ok(Response {
        batch: Some(packer.batch),
        ..Response::default()
    })
}

/// The commands that note what a request says about the peer and this site does not know yet.
pub fn news(rows: TenantRows<'_>, peer: &str, request: &Request) -> Vec<Action> {
    let Ok(theirs) = check_format(request.format).and_then(|()| convert::sharing_of(&request.rules)) else {
        return Vec::new();
    };
    let (view, rules) = (rows.peer_view(peer), theirs.to_rules());
    let mut news =
        Vec::from_iter((view.receives.as_ref() != Some(&rules)).then(|| Action::NoteRules(Some(rules.clone()))));
    if let Some(Kind::Pull(pull)) = &request.kind {
        let pull = Pulled {
            rules,
            sources: Some(convert::sources_of(request)),
            capabilities: Some(Capabilities::current(request.has_team_rule)),
            from: convert::checkpoint_of(pull.from.unwrap_or_default()),
            refused: pull.refused,
        };
        if Outbound::view_after(rows, peer, &pull) != view {
            news.push(Action::NotePull(Box::new(pull)));
        }
    }
    news
}

/// The size limit of the response to a request.
pub(crate) const fn response_bytes_max(request: &Request) -> usize {
    match &request.kind {
        Some(Kind::Pull(pull)) if pull.large => LARGE_BYTES_MAX,
        Some(Kind::Fetch(_) | Kind::Inventory(_)) => LARGE_BYTES_MAX,
        _ => SMALL_BYTES_MAX,
    }
}

/// Fills a batch within the limits that the receiver enforces.
struct Packer<'a> {
    rows: TenantRows<'a>,
    feed: &'a Outbound<'a>,
    signer: Signer<'a>,
    batch: Batch,
    bytes_max: usize,
    bytes: usize,
}

impl Packer<'_> {
    fn admit(&mut self, item: &[u8]) -> bool {
        let has_room = self.bytes < BATCH_BYTES;
        self.bytes += item.len() + 8;
        has_room && self.bytes <= self.bytes_max
    }

    /// The same for a record, with room for the hidden spans that are added beside a turn, and for a note's move.
    fn admit_record(&mut self, key: RecordKey, item: &[u8]) -> bool {
        let fits = self.admit(item);
        if let RecordKey::Turn(id) = key {
            self.bytes += crate::spans::pack(self.rows, id).len();
        }
        if let RecordKey::Memory(id) = key
            && let Some(moved) = self.rows.move_of(id)
        {
            self.bytes += id.bytes().len() + waggle_proto::log::encode_move(&moved).len();
        }
        fits && self.bytes <= self.bytes_max
    }

    fn echo(&mut self, record: &Record) -> bool {
        let echo = convert::summary(Summary::of(record), 0);
        let fits = self.admit_record(record.key, &echo.encode_to_vec());
        self.batch.echoes.extend(fits.then_some(echo));
        fits
    }

    fn record(&mut self, record: Record) -> bool {
        let key = record.key;
        let mut shipped = self.feed.ship(record);
        for head in shipped
            .record
            .heads
            .iter_mut()
            .filter(|head| head.id.site == self.signer.site)
        {
            head.mac = Some(self.signer.mac(key, head));
        }
        let bytes = encode_shipped(&shipped);
        if bytes.len() > LARGE_BYTES_MAX - BATCH_BYTES {
            let fits = self.admit(&key.to_bytes());
            self.batch.oversized.extend(fits.then(|| key.to_bytes()));
            return fits;
        }
        let fits = self.admit_record(key, &bytes);
        self.batch.records.extend(fits.then_some(bytes));
        fits
    }
}

/// Authenticates this site's own revisions, so that a peer can return them after a restore but cannot invent them.
pub(crate) struct Signer<'a> {
    pub(crate) site: &'a str,
    key: [u8; 32],
    /// Apart from the other, so that no MAC over attributes passes for one that leaves them out.
    key_without_attributes: [u8; 32],
}

impl<'a> Signer<'a> {
    pub(crate) fn new(sites: &'a Sites, tenant: &TenantId) -> Self {
        let secret = if sites.first_key.is_empty() {
            &sites.private_key
        } else {
            &sites.first_key
        };
        let material = [secret, tenant.as_str().as_bytes()].concat();
        Self {
            site: &sites.name,
            key: blake3::derive_key("waggle federation revision mac 2", &material),
            key_without_attributes: blake3::derive_key("waggle federation revision mac 1", &material),
        }
    }

    pub(crate) fn mac(&self, key: RecordKey, revision: &Revision) -> [u8; 16] {
        Self::sign(&self.key, key, revision)
    }

    /// A revision that crossed before format 7 has this one, and a peer may return it with other attributes, or none.
    pub(crate) fn mac_without_attributes(&self, key: RecordKey, revision: &Revision) -> [u8; 16] {
        let mut signed = revision.clone();
        signed.value.drop_extension();
        Self::sign(&self.key_without_attributes, key, &signed)
    }

    fn sign(secret: &[u8; 32], key: RecordKey, revision: &Revision) -> [u8; 16] {
        let mut hasher = blake3::Hasher::new_keyed(secret);
        // A memory names its own id, and a conflict copy holds the same revision under another key.
        if !matches!(key, RecordKey::Memory(_)) {
            hasher.update(&key.to_bytes());
        }
        let mut mac = [0; 16];
        hasher.update(&encode_revision(revision)).finalize_xof().fill(&mut mac);
        mac
    }
}

#[cfg(test)]
mod tests {
    use waggle_domain::base::id::MemoryId;
    use waggle_domain::base::kind::{Confidence, Kind};
    use waggle_domain::federation::{Attributes, RevisionId, Value};
    use waggle_domain::graph::attributes::MemoryAttributes;

    use super::*;

    #[test]
    fn only_the_mac_for_format_7_changes_with_an_attribute() {
        let revision = |attributes| Revision {
            id: RevisionId {
                stamp: Default::default(),
                site: "a".to_owned(),
            },
            value: Value::Attributes(Attributes {
                kind: Kind::Fact,
                confidence: Confidence::Explicit,
                tags: Vec::new(),
                attributes,
                facts: Default::default(),
                aliases: Vec::new(),
                agent_id: String::new(),
                session_id: String::new(),
            }),
            mac: None,
        };
        let bare = revision(MemoryAttributes::default());
        let teams = revision(MemoryAttributes::default().for_team());
        let sites = Sites::default();
        let signer = Signer::new(&sites, &"acme".parse().unwrap());
        let key = RecordKey::Attributes(MemoryId::from_bytes([1; 16]));
        assert_ne!(signer.mac(key, &bare), signer.mac(key, &teams));
        assert_ne!(signer.mac(key, &bare), signer.mac_without_attributes(key, &teams));
        assert_eq!(
            signer.mac_without_attributes(key, &bare),
            signer.mac_without_attributes(key, &teams)
        );
    }
}
