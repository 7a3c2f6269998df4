//! Reading a tenant's feed for one peer.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use xxhash_rust::xxh3::xxh3_64;

use crate::base::format::FormatVersion;
use crate::base::id::{Item, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::federation::{
    BATCH_RECORDS_MAX, Capabilities, Checkpoint, FederationKey, PeerView, Pulled, Readership, Record, RecordKey,
    Revision, RevisionId, Sharing, Shipped, Terms, Value, site_of,
};
use crate::governance::repositories::THIS_SITE;
use crate::graph::attributes::{Annotated, extension};
use crate::graph::memory::{Memory, VectorDraft};
use crate::query::federation::wording;
use crate::state::federation_rows::FederationRow;
use crate::state::tables::typed::TenantRows;

/// Maximum number of feed entries that [`Outbound::backlog`] examines.
pub const BACKLOG_MAX: usize = 20_000;

/// A record without its content: enough to tell whether a site has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    pub key: RecordKey,
    /// Empty for a deleted record.
    pub heads: Vec<RevisionId>,
    pub generation: u32,
}

impl Summary {
    pub fn of(record: &Record) -> Self {
        Self {
            key: record.key,
            generation: record.generation,
            heads: record.heads.iter().map(|head| head.id.clone()).collect(),
        }
    }

    /// Whether these rows have that state of the record or a later one.
    pub fn is_known(&self, rows: TenantRows<'_>) -> bool {
        rows.record(self.key).is_some_and(|record| {
            if record.generation != self.generation {
                return record.generation > self.generation
                    || record.erasure_mark().is_some_and(|mark| rows.has_flag_key(mark));
            }
            record.is_deleted() || (!self.heads.is_empty() && self.heads.iter().all(|id| record.knows(id)))
        })
    }
}

/// What a peer has not acknowledged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    pub records: u64,
    /// Deleted memories and turns, and removed links.
    pub deletions: Vec<RecordKey>,
    pub oldest: Option<Millis>,
    /// More than [`BACKLOG_MAX`] entries are waiting, so the counts are lower bounds.
    pub truncated: bool,
}

/// The records that this site may send to a peer and that the peer accepts.
pub struct Outbound<'a> {
    rows: TenantRows<'a>,
    site: String,
    peer: &'a str,
    ours: Sharing,
    theirs: Option<Sharing>,
    sources: Option<BTreeSet<String>>,
    capabilities: Option<Capabilities>,
    is_at_least_format_3: bool,
    last_read: RefCell<Option<Rc<Memory>>>,
    /// Up to this sequence, the peer has what this feed allows.
    earlier: Option<(u64, Box<Self>)>,
}

impl<'a> Outbound<'a> {
    /// `theirs` holds the peer's own rules, where they are known.
    pub fn new(rows: TenantRows<'a>, peer: &'a str, theirs: Option<&'a Sharing>) -> Self {
        let site = rows.feed_state().unwrap_or_default().site;
        Self {
            rows,
            site,
            peer,
            ours: rows.sharing(peer),
            theirs: theirs.cloned(),
            sources: None,
            capabilities: None,
            last_read: RefCell::default(),
            is_at_least_format_3: rows.format() >= FormatVersion::THIRD,
            earlier: None,
        }
    }

    /// The feed as it would be under other terms.
    pub fn under(rows: TenantRows<'a>, peer: &'a str, terms: &Terms) -> Self {
        let theirs = Sharing::from_rules(terms.theirs.clone());
        let mut feed = Self::new(rows, peer, None)
            .with_rules_of_peer(theirs)
            .with_sources(terms.sources.clone(), terms.capabilities);
        let has_team_rule = feed.capabilities.is_none() || terms.has_own_team_rule;
        feed.ours = Sharing::from_rules(terms.ours.clone()).with_team_rule(has_team_rule);
        feed
    }

    /// The same for a peer with these rules.
    #[must_use]
    pub fn with_rules_of_peer(self, theirs: Sharing) -> Self {
        Self {
            theirs: Some(theirs),
            ..self
        }
    }

    /// Names the other sites that the peer receives from. Without transit, it gets no text of any further site.
    #[must_use]
    pub fn with_sources(mut self, sources: Option<BTreeSet<String>>, capabilities: Option<Capabilities>) -> Self {
        self.sources = sources.filter(|_| self.is_at_least_format_3);
        self.capabilities = capabilities.filter(|_| self.sources.is_some());
        let has_team_rule = self.capabilities.is_none_or(|peer| peer.has_team_rule);
        self.theirs = self.theirs.map(|theirs| theirs.with_team_rule(has_team_rule));
        self
    }

    /// Leaves out what a peer at this checkpoint already got under earlier rules.
    #[must_use]
    pub fn continuing(mut self, from: Checkpoint) -> Self {
        let earlier = self.view_at(from).earlier;
        self.earlier = earlier.map(|earlier| {
            (
                earlier.until,
                Box::new(Self::under(self.rows, self.peer, &earlier.terms)),
            )
        });
        self
    }

    fn terms(&self) -> Terms {
        Terms {
            ours: self.ours.to_rules(),
            theirs: self.theirs.as_ref().map(Sharing::to_rules).unwrap_or_default(),
            sources: self.sources.clone(),
            capabilities: self.capabilities,
            has_own_team_rule: self.capabilities.is_some() && self.ours.has_team_rule(),
        }
    }

    /// The peer's format, if the terms say it. Stored terms may be those of a peer that has been upgraded since.
    fn peer_format(&self) -> Option<FormatVersion> {
        self.capabilities.map(|peer| peer.format)
    }

    fn view_at(&self, from: Checkpoint) -> PeerView {
        let (mut view, state) = (self.rows.peer_view(self.peer), self.rows.peer_state(self.peer));
        view.note_pull(self.terms(), self.has_entry(from).then_some(from), state.acknowledged);
        view
    }

    /// What this site knows of a peer once it has noted this pull.
    pub fn view_after(rows: TenantRows<'a>, peer: &'a str, pull: &Pulled) -> PeerView {
        let feed = Self {
            theirs: Some(Sharing::from_rules(pull.rules.clone())),
            ..Self::new(rows, peer, None).with_sources(pull.sources.clone(), pull.capabilities)
        };
        PeerView {
            refused: pull.refused,
            ..feed.view_at(pull.from)
        }
    }

    fn has_entry(&self, at: Checkpoint) -> bool {
        let entry = self.rows.federation(FederationKey::Feed(at.sequence));
        matches!(entry, Some(FederationRow::Feed(_, stamp)) if stamp == at.stamp)
    }

    /// Whether any namespace may be sent.
    pub fn sends(&self) -> bool {
        self.ours.rules().any(|(_, share)| share.send)
    }

    /// Where to continue: at `checkpoint` if it belongs to this feed and these rules, else at the start.
    pub fn resume(&self, checkpoint: Checkpoint) -> Checkpoint {
        let rules = self.terms().hash();
        if rules == checkpoint.rules && self.has_entry(checkpoint) {
            return checkpoint;
        }
        Checkpoint {
            rules,
            ..Checkpoint::default()
        }
    }

    /// Offers the records that changed after `from` until `take` declines one. Returns the position reached.
    ///
    /// Each record is offered in its current state at its first entry, so it follows the records that it refers to.
    pub fn read(&self, from: Checkpoint, mut take: impl FnMut(Record) -> bool) -> Checkpoint {
        let mut entries = self.rows.feed_entries(from.sequence, BATCH_RECORDS_MAX);
        // Keep the changes of one command together where they fit.
        if entries.len() == BATCH_RECORDS_MAX
            && let Some((_, _, last)) = entries.last()
            && let Some(end) = entries.iter().rposition(|(_, _, stamp)| stamp != last)
        {
            entries.truncate(end + 1);
        }
        let (mut reached, mut seen) = (from, BTreeSet::new());
        for (sequence, key, stamp) in entries {
            if seen.insert(key) && self.unsent(key).is_some_and(|record| !take(record)) {
                break;
            }
            reached = Checkpoint {
                sequence,
                stamp,
                ..from
            };
        }
        reached
    }

    fn unsent(&self, key: RecordKey) -> Option<Record> {
        let (latest, record) = self.rows.sequenced_record(key)?;
        let earlier = self.earlier.as_ref().filter(|(until, _)| latest <= *until);
        let sent = earlier.and_then(|(_, feed)| feed.allowed(record.clone()));
        self.allowed(record)
            .filter(|record| sent.as_ref() != Some(record) || self.may_lack_attributes(record))
    }

    /// Whether the peer has reached format 7 since it got a record, and may have dropped a part of it before.
    fn may_lack_attributes(&self, record: &Record) -> bool {
        let was_upgraded = |(_, feed): &(u64, Box<Self>)| feed.peer_format() < self.peer_format();
        self.earlier.as_ref().is_some_and(was_upgraded) && record.heads.iter().any(|head| head.value.has_extension())
    }

    /// Fits a record to what the peer can store. No link runs with a peer below format 7, but apply reads the terms that it once had.
    fn adapt(&self, record: &mut Record, readership: Readership) {
        let is_before = |format| self.peer_format().is_some_and(|peer| peer < format);
        // Its end users would read the team's line. It still learns that one which it has is retired.
        if readership == Readership::Team && is_before(FormatVersion::SIXTH) {
            record.heads.retain(|head| {
                head.id.site == self.peer
                    || matches!(head.value, Value::Validity(_) | Value::Merged { .. } | Value::Removed)
            });
        }
        for head in record.heads.iter_mut().filter(|head| head.id.site != self.peer) {
            match &mut head.value {
                // A memory may have got its audience after its text was written.
                Value::Memory(memory) if readership == Readership::Team => memory.attributes.keep_from_end_users(),
                // It would keep a sentence in its versions after a clause was erased.
                Value::Attributes(attributes) if is_before(FormatVersion::SEVENTH) => {
                    attributes.facts.remove_sentence()
                }
                _ => {}
            }
        }
    }

    /// The part of a record that may cross. Deletions have no content and no origin, so they need no transit.
    pub fn record(&self, key: RecordKey) -> Option<Record> {
        self.allowed(self.rows.record(key)?)
    }

    /// The part of this state of a record that may cross.
    pub fn allowed(&self, record: Record) -> Option<Record> {
        // A rule for `.all` is not about the notes whose writers named no readers.
        if !self.ours.of_project("").send
            && self.rows.readership(&record) == Readership::Team
            && self.rows.names_no_readers(&record)
        {
            return None;
        }
        self.allowed_by_rules(record)
    }

    /// For apply, which must decide as format 9 did.
    pub(crate) fn allowed_by_rules(&self, mut record: Record) -> Option<Record> {
        if record.projects.contains(THIS_SITE) && self.rows.format() >= FormatVersion::EIGHTH {
            return None;
        }
        let readership = self.rows.readership(&record);
        let ours = self.ours.of_record_for(&record, readership);
        let theirs = self
            .theirs
            .as_ref()
            .map(|theirs| theirs.of_record_for(&record, readership));
        if !ours.send || record.is_derived_tombstone() || theirs.is_some_and(|theirs| !theirs.receive) {
            return None;
        }
        let is_removed = record.value().is_none_or(|value| *value == Value::Removed);
        if is_removed
            && self
                .rows
                .reach(record.key)
                .is_some_and(|reach| !reach.includes(self.peer))
        {
            return None;
        }
        // A peer that gets no new line of the team must not keep the one that an erasure has replaced.
        if matches!(record.key, RecordKey::Memory(_))
            && record.generation > 0
            && !record.is_deleted()
            && readership == Readership::Team
            && self.peer_format() == Some(FormatVersion::FIFTH)
        {
            record.generation -= 1;
            return Some(record.deleted());
        }
        if !record.is_deleted() {
            let transit = ours.transit && theirs.is_none_or(|theirs| theirs.transit);
            let turns = ours.turns && theirs.is_none_or(|theirs| theirs.turns);
            record.heads.retain_mut(|head| self.admit(head, transit, turns));
            self.keep_prompts_here(&mut record, transit);
            self.adapt(&mut record, readership);
            let newest = &record.heads.last()?.id;
            record.superseded.retain(|id| id < newest);
        }
        Some(record)
    }

    /// Withholds what a line knows of a conversation that the peer may not have: the link from a rule of the whole team to one
    /// project's prompt, and a sentence that was typed at a third site.
    fn keep_prompts_here(&self, record: &mut Record, transit: bool) {
        record.heads.retain(|head| match &head.value {
            Value::Evidence(_, link) if link.is_prompt_link() && self.rows.format() >= FormatVersion::SEVENTH => {
                record.projects.contains(&link.scope.project_key()) || self.ours.of_project(&link.scope.project).send
            }
            _ => true,
        });
        let RecordKey::Attributes(id) = record.key else { return };
        for head in record
            .heads
            .iter_mut()
            .filter(|head| !transit && head.id.site != self.peer)
        {
            if let Value::Attributes(attributes) = &mut head.value
                && attributes.facts.has_sentence()
                && let Some(memory) = self.resolved(id)
                && let Some(site) = site_of(&memory.author)
                && site != self.peer
                && !self.sources.as_ref().is_some_and(|sources| sources.contains(site))
            {
                attributes.facts.remove_sentence();
            }
        }
    }

    /// Whether a revision may cross. This site's own first loses the wordings that stay here.
    fn admit(&self, head: &mut Revision, transit: bool, turns: bool) -> bool {
        let is_ours = head.id.site == self.site;
        if head.id.site == self.peer || !self.is_at_least_format_3 {
            return head.id.site == self.peer || is_ours || transit;
        }
        let mut quoted = None;
        if let Value::Evidence(of, evidence) = &head.value
            && (evidence.turn.is_none() || !turns)
        {
            quoted = self.resolved(*of);
            if quoted
                .as_ref()
                .is_some_and(|memory| wording::quotes_earlier(self.rows, memory, *of, evidence))
            {
                return false;
            }
        }
        if !is_ours {
            return transit;
        }
        head.value.retain_aliases(|alias| !wording::is_earlier(alias));
        self.sources.as_ref().filter(|_| !transit).is_none_or(|sources| {
            let is_foreign = |site: &str| site != self.site && site != self.peer && !sources.contains(site);
            wording::remove_foreign(self.rows, head, quoted.as_deref(), is_foreign)
        })
    }

    /// A memory's records follow each other in the feed, so its row is read once for all of them.
    fn resolved(&self, id: MemoryId) -> Option<Rc<Memory>> {
        let last = self.last_read.take().filter(|memory| memory.id == id);
        let memory = last.or_else(|| self.rows.resolved(id).map(Rc::new));
        self.last_read.replace(memory.clone());
        memory
    }

    /// Whether the peer wrote all of it, and needs it back only if it lost data.
    pub fn is_echo(&self, record: &Record) -> bool {
        // Its ID would not tell a restored peer that it has lost the audience.
        let is_teams_text = matches!(record.value(), Some(Value::Memory(memory)) if memory.attributes.has_audience());
        if is_teams_text && self.capabilities.is_some() {
            return false;
        }
        !record.is_deleted()
            && record.heads.iter().all(|head| head.id.site == self.peer)
            && !self.may_lack_attributes(record)
    }

    /// Adds what records do not store themselves: the text of a turn, and the vector.
    pub fn ship(&self, mut record: Record) -> Shipped {
        let item = match (record.key, record.value()) {
            (RecordKey::Memory(id), Some(Value::Memory(sent))) => {
                let is_shown = self
                    .resolved(id)
                    .is_some_and(|shown| shown.id == id && shown.label == sent.label && shown.content == sent.content);
                is_shown.then_some(Item::Memory(id))
            }
            (RecordKey::Turn(id), Some(_)) => Some(Item::Turn(id)),
            _ => None,
        };
        for head in &mut record.heads {
            if let Value::Turn(turn) = &mut head.value {
                turn.text = self.rows.turn(turn.id).map(|stored| stored.text).unwrap_or_default();
            }
        }
        let vector = item.and_then(|item| self.rows.vector(item));
        let mark = record.erasure_mark().or_else(|| match record.key {
            RecordKey::Memory(id) if record.generation > 0 => {
                Some(RemovalFlag::GenerationErased(id, record.generation).key())
            }
            _ => None,
        });
        Shipped {
            erased: mark.is_some_and(|mark| self.rows.has_flag_key(mark)),
            record,
            vector: vector.map_or(VectorDraft::Pending, VectorDraft::Ready),
        }
    }

    /// Lists each record once, at its latest entry after `after`. Returns the sequence reached, or `None` at the end.
    pub fn inventory(&self, after: u64) -> (Vec<Summary>, Option<u64>) {
        let (records, next) = self.rows.records_after(after);
        // Whether this evidence crossed depends on the wording when it was offered, so a peer may rightly lack it.
        let is_optional = |record: &Record| match record.value() {
            Some(Value::Evidence(of, _)) if self.is_at_least_format_3 => self
                .resolved(*of)
                .is_some_and(|memory| wording::is_reworded(&memory, *of)),
            _ => false,
        };
        let required = records.into_iter().filter(|record| !is_optional(record));
        let allowed = required.filter_map(|record| self.allowed(record));
        (allowed.map(|record| Summary::of(&record)).collect(), next)
    }

    pub fn backlog(&self) -> Backlog {
        if !self.sends() {
            return Backlog::default();
        }
        let entries = self
            .rows
            .feed_entries(self.rows.peer_state(self.peer).acknowledged, BACKLOG_MAX);
        let mut backlog = Backlog {
            truncated: entries.len() == BACKLOG_MAX,
            ..Backlog::default()
        };
        let mut seen = BTreeSet::new();
        for (_, key, stamp) in entries.into_iter().filter(|(_, key, _)| seen.insert(*key)) {
            let Some(record) = self.record(key).filter(|record| !self.is_echo(record)) else {
                continue;
            };
            backlog.records += 1;
            backlog.oldest.get_or_insert(stamp.wall);
            if let (RecordKey::Memory(_) | RecordKey::Turn(_), None) | (RecordKey::Link(..), Some(Value::Removed)) =
                (key, record.value())
            {
                backlog.deletions.push(key);
            }
        }
        backlog
    }
}

/// Whether a memory has aliases that peers may not get, so that its attributes need not be equal there.
pub fn has_local_aliases(rows: TenantRows<'_>, key: RecordKey) -> bool {
    let RecordKey::Attributes(id) = key else { return false };
    let aliases = rows.memory(id).map(|memory| memory.aliases).unwrap_or_default();
    let mut aliases = aliases.iter();
    aliases.any(|alias| wording::is_earlier(alias) || site_of(&alias.author).is_some())
}

/// A digest of the attributes in the revisions that one site wrote, or 0 if they have none.
pub fn attributes_digest(record: &Record, site: &str) -> u64 {
    let mut entries = Vec::new();
    for head in record.heads.iter().filter(|head| head.id.site == site) {
        let stored = head.value.stored_tags().into_iter();
        entries.extend(stored.filter(|one| extension::parse(one).is_some()));
    }
    entries.sort_unstable();
    if entries.is_empty() {
        0
    } else {
        xxh3_64(entries.concat().as_bytes())
    }
}

/// A digest of what the graph shows for a record, or 0 if it shows nothing. Sites with equal records have equal digests.
pub fn digest(rows: TenantRows<'_>, key: RecordKey) -> u64 {
    let shown = || {
        Some(match key {
            RecordKey::Turn(id) => rows.turn(id)?.text,
            RecordKey::Memory(id) => rows.memory(id).map(|m| [m.label, m.content, m.metadata].join("\0"))?,
            RecordKey::Attributes(id) => {
                let memory = rows.memory(id)?;
                let aliases = Vec::from_iter(memory.aliases.iter().map(|alias| alias.text.clone()));
                // A peer before format 6 has no more than these.
                let tags = memory.visible_tags();
                [tags, aliases, vec![memory.kind.to_string()]].concat().join("\0")
            }
            RecordKey::Validity(id) => rows
                .memory(id)
                .map(|m| format!("{} {}", m.valid_from, m.valid_to.unwrap_or_default()))?,
            RecordKey::Merge(id) => rows.redirect(id)?.to_string(),
            // From the record: finding its row would mean reading all of the memory's evidence.
            RecordKey::Evidence(_) => match rows.record(key)?.value()? {
                Value::Evidence(memory, evidence) => format!("{memory} {}", evidence.text),
                _ => return None,
            },
            RecordKey::Link(source, relationship, target) => {
                let link = rows.link_of(source, relationship, target)?;
                let winner = link.resolution.as_ref().and_then(|resolution| resolution.winner);
                let winner = winner.map(|id| id.to_string()).unwrap_or_default();
                format!("{} {} {winner}", link.weight_thousandths, link.is_open_conflict())
            }
        })
    };
    shown().map_or(0, |text| xxh3_64(text.as_bytes()))
}
