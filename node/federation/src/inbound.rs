//! The checks of a peer's batch that need a clock, a secret or floats, and so cannot run in apply.

use subtle::ConstantTimeEq;
use waggle_compress::Reservation;
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{BATCH_RECORDS_MAX, Batch, Checkpoint, Record, RecordKey, Refusal, Sites};
use waggle_domain::graph::memory::{Vector, VectorDraft};
use waggle_domain::query::federation::feed::{Summary, attributes_digest, digest, has_local_aliases};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::log::decode_shipped;
use waggle_proto::wire::federation as wire;
use waggle_proto::wire::federation::{Inventory, Merge};
use waggle_proto::wire::site::Verified;

use crate::convert::{check_count, checkpoint_of, keys_of, summary_of};
use crate::outbound::{BATCH_BYTES, Signer};
use crate::{Code, Error};

/// How far ahead of this site's clock a revision may be. A later one stops the feed until that time comes. The limit covers
/// a wrong time zone.
const CLOCK_AHEAD_MAX: i64 = 15 * 3_600 * Millis::SECOND;

/// Decoding steps for one record and for a batch. A step takes at least a byte, so a correct sender stays below both.
const RECORD_STEPS_MAX: usize = 100_000;
const BATCH_STEPS_MAX: usize = BATCH_BYTES + RECORD_STEPS_MAX;
/// What those steps can allocate.
const DECODED_BYTES_MAX: usize = 64 << 20;

/// What a batch is checked against.
pub struct Receiver<'a> {
    pub rows: TenantRows<'a>,
    pub sites: &'a Sites,
    pub now: Millis,
    /// Vectors of any other model are computed again here.
    pub model: &'a str,
    pub is_valid_vector: fn(&Vector) -> bool,
}

impl Receiver<'_> {
    /// The batch to propose, or `None` if it echoes records that this site has lost and must ask for.
    pub fn prepare(&self, merge: Merge) -> Result<Option<Batch>, Error> {
        let sent = merge
            .batch
            .ok_or_else(|| Code::Malformed.with("the response has no batch"))?;
        check_count(
            "records",
            sent.records.len() + sent.echoes.len() + sent.oversized.len(),
            BATCH_RECORDS_MAX,
        )?;
        let advance = merge.expected.map(|expected| advance(expected, &sent)).transpose()?;
        for echo in &sent.echoes {
            if !summary_of(echo)?.is_known(self.rows) {
                return Ok(None);
            }
        }
        let refused = keys_of(&sent.oversized)?
            .into_iter()
            .map(|key| (key, Refusal::TooLarge))
            .collect();
        let mut batch = Batch {
            advance,
            head: sent.head,
            records: Vec::new(),
            refused,
        };
        let signer = Signer::new(self.sites, self.rows.tenant());
        let (_memory, mut spent) = (Reservation::acquire(DECODED_BYTES_MAX), 0);
        for bytes in sent.records {
            let mut steps = RECORD_STEPS_MAX;
            let mut shipped = decode_shipped(&bytes, &mut steps).map_err(|error| Code::Malformed.with(error))?;
            spent += RECORD_STEPS_MAX - steps;
            check_count("decoding steps", spent, BATCH_STEPS_MAX)?;
            self.check_clock(&shipped.record)?;
            if !matches!(&shipped.vector, VectorDraft::Ready(vector) if vector.model == self.model) {
                shipped.vector = VectorDraft::Pending;
            }
            if !self.authenticate(&signer, &mut shipped.record) {
                batch.refused.push((shipped.record.key, Refusal::ForgedOrigin));
            } else if matches!(&shipped.vector, VectorDraft::Ready(vector) if !(self.is_valid_vector)(vector)) {
                batch.refused.push((shipped.record.key, Refusal::InvalidVector));
            } else {
                batch.records.push(shipped);
            }
        }
        Ok(Some(batch))
    }

    fn check_clock(&self, record: &Record) -> Result<(), Error> {
        match record.heads.iter().map(|head| head.id.stamp.wall).max() {
            Some(wall) if wall > self.now.plus(CLOCK_AHEAD_MAX) => Err(Code::ClockAhead.with(format_args!(
                "{} is dated {wall}; check the clocks of both sites",
                record.key
            ))),
            _ => Ok(()),
        }
    }

    /// Whether this site has signed or still knows each revision that claims to be its own. Apply trusts the audience of those, so
    /// one that is only known loses its attributes.
    fn authenticate(&self, signer: &Signer<'_>, record: &mut Record) -> bool {
        let key = record.key;
        for head in record.heads.iter_mut().filter(|head| head.id.site == signer.site) {
            let valid = [signer.mac(key, head), signer.mac_without_attributes(key, head)];
            if head
                .mac
                .is_some_and(|mac| valid.iter().any(|valid| mac.ct_eq(valid).into()))
            {
                continue;
            }
            if self.rows.record(key).is_none_or(|stored| !stored.knows(&head.id)) {
                return false;
            }
            head.value.drop_extension();
        }
        true
    }
}

/// A batch continues at the checkpoint or restarts the feed. Nothing else can be merged without skipping data.
fn advance(expected: wire::Checkpoint, batch: &wire::Batch) -> Result<(Checkpoint, Checkpoint), Error> {
    let (from, to) = batch.from.zip(batch.to).ok_or(Code::SequenceGap)?;
    let continues = from == expected || from.sequence == 0;
    if continues && from.sequence <= to.sequence && to.sequence <= batch.head && i64::try_from(batch.head).is_ok() {
        return Ok((checkpoint_of(expected), checkpoint_of(to)));
    }
    Err(Code::SequenceGap.with(format_args!(
        "the checkpoint is {}, and the batch covers {} to {} of {}",
        expected.sequence, from.sequence, to.sequence, batch.head
    )))
}

/// Compares a page of a peer's inventory with these rows. Returns the counts, and the keys of the records to repair.
pub fn compare(rows: TenantRows<'_>, peer: &str, inventory: &Inventory) -> Result<(Verified, Vec<Vec<u8>>), Error> {
    check_count("records", inventory.records.len(), BATCH_RECORDS_MAX)?;
    let sharing = rows.sharing(peer);
    let (mut verified, mut keys) = (
        Verified {
            next: inventory.next,
            ..Verified::default()
        },
        Vec::new(),
    );
    for theirs in &inventory.records {
        let summary = summary_of(theirs)?;
        verified.compared += 1;
        // The counts may go to the peer, so they say nothing about records outside its rules.
        let ours = rows
            .record(summary.key)
            .filter(|ours| rows.share_of(&sharing, ours).receive);
        let lacks_attributes =
            |ours: &Record| theirs.attributes_digest != 0 && theirs.attributes_digest != attributes_digest(ours, peer);
        match ours.filter(|_| summary.is_known(rows)) {
            None => verified.missing += 1,
            Some(ours)
                if Summary::of(&ours) == summary
                    && (differs(rows, &ours, theirs.digest) || lacks_attributes(&ours)) =>
            {
                verified.different += 1
            }
            Some(_) => continue,
        }
        keys.push(theirs.key.clone());
    }
    Ok((verified, keys))
}

/// Whether the graph shows something else than the peer's does for the same record.
fn differs(rows: TenantRows<'_>, record: &Record, theirs: u64) -> bool {
    // A record shows nothing while a memory that it needs is merged, deleted, or from a site that is not a peer.
    let is_hidden = |id| {
        rows.redirect(id).is_some()
            || rows
                .record(RecordKey::Memory(id))
                .is_none_or(|memory| memory.is_deleted())
    };
    match digest(rows, record.key) {
        _ if theirs == 0 && !record.is_deleted() || has_local_aliases(rows, record.key) => false,
        0 if record
            .key
            .memory()
            .into_iter()
            .chain(record.references())
            .any(is_hidden) =>
        {
            false
        }
        ours => ours != theirs,
    }
}
