//! The names of authors, between sites. A peer's are a copy in the meta shard, which it replaces whenever its list changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::sign_in::{PeerName, SignInRecord};
use waggle_domain::federation::{Sharing, check_site_name, site_of};
use waggle_domain::query::federation::authors::Authors;
use waggle_domain::query::people::People;
use waggle_domain::state::command::ClusterCommand;
use waggle_domain::state::import::check::PRINCIPAL_BYTES_MAX;
use waggle_domain::state::tables::{Key, ReadTables, Row, ShardKey, typed};
use waggle_federation::outbound::feed_for;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{AuthorNames, Names, Reply, Request, Response};

use super::shard::Feed;
use super::{Site, call};
use crate::error::CallError;

const NAME_CHARS_MAX: usize = 100;
/// What one call does, so that it stays within the timeout of a call between nodes.
const WRITES_PER_STEP: usize = 50;
const PAGES_PER_STEP: usize = 5;
/// How long names are sent without looking for a rename or an erasure.
const FRESH: Duration = Duration::from_secs(3);

/// What this node knows of the feeds that it has served, by tenant and peer.
#[derive(Default)]
pub(super) struct Senders(Mutex<BTreeMap<(TenantId, String), Sender>>);

#[derive(Default)]
struct Sender {
    authors: Authors,
    /// The authors for whom `names` were looked up, and when.
    looked_up: Option<(Vec<Principal>, Instant)>,
    names: AuthorNames,
}

fn row_key(name: &str) -> Key {
    Key::Shard(ShardKey::SignIn(SignInRecord::key(PeerName::KIND, name)))
}

/// The name of another site's author, from that site or else from one that passes its records on.
pub(crate) fn of_peer(tables: &dyn ReadTables, tenant: &TenantId, author: &Principal) -> Option<String> {
    let by = |peer: &str| sent_by(tables, tenant, peer, author);
    by(site_of(author)?).or_else(|| typed::sites(tables).peers.iter().find_map(|peer| by(&peer.name)))
}

/// The names of all other sites' authors, as they are shown.
pub(crate) fn all_shown(tables: &dyn ReadTables, tenant: &TenantId) -> Vec<String> {
    let mut shown = Vec::new();
    for (peer_and_author, name) in stored(tables, &format!("{tenant} ")) {
        if let Some((_, author)) = peer_and_author.split_once(' ') {
            shown.extend(with_site(&name, &Principal(author.to_owned())));
        }
    }
    shown
}

pub(crate) fn with_site(name: &str, author: &Principal) -> Option<String> {
    Some(format!("{name} at {}", site_of(author)?))
}

fn sent_by(tables: &dyn ReadTables, tenant: &TenantId, peer: &str, author: &Principal) -> Option<String> {
    match tables.get(&row_key(&format!("{tenant} {peer} {author}")))? {
        Row::SignIn(record) => Some(record.value),
        _ => None,
    }
}

/// The stored names whose rows start with a prefix, by the rest of that.
fn stored(tables: &dyn ReadTables, prefix: &str) -> BTreeMap<String, String> {
    let start = SignInRecord::key(PeerName::KIND, prefix);
    let mut names = BTreeMap::new();
    for entry in tables.scan(&row_key(prefix), &row_key(&format!("{prefix}~")), usize::MAX) {
        if let (Key::Shard(ShardKey::SignIn(key)), Row::SignIn(record)) = entry
            && let Some(rest) = key.strip_prefix(&start)
        {
            names.insert(rest.to_owned(), record.value);
        }
    }
    names
}

/// One line that cannot hide or reverse the site which is shown after it.
fn printable(name: &str) -> String {
    let is_hidden = |c: char| c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let words = Vec::from_iter(
        name.split(|c: char| c.is_whitespace() || is_hidden(c))
            .filter(|word| !word.is_empty()),
    );
    words.join(" ").chars().take(NAME_CHARS_MAX).collect()
}

fn has_transit(sharing: &Sharing) -> bool {
    sharing.rules().any(|(_, share)| share.receive && share.transit)
}

impl Feed<'_> {
    /// Answers a request for the names of the authors whose records the peer gets.
    pub(super) async fn add_names(&self, request: Arc<Request>, response: &mut Response) -> Result<(), CallError> {
        let key = (self.tenant.clone(), self.peer.clone());
        let known = request.known_names;
        let mut sender = self.site.senders.0.lock().remove(&key).unwrap_or_default();
        let read = self.read(move |_, rows, peer| {
            if !rows.sharing(peer).sends_names() {
                return Ok((Sender::default(), Some(Vec::new())));
            }
            let feed = feed_for(rows, peer, &request)?;
            let is_complete = (0..PAGES_PER_STEP).any(|_| sender.authors.read_page(rows, &feed, peer));
            let authors = is_complete.then(|| sender.authors.not_erased(rows));
            Ok::<_, CallError>((sender, authors))
        });
        let (mut sender, authors) = read.await??;
        response.are_names_pending = authors.is_none();
        let mut result = Ok(());
        if let Some(authors) = authors {
            result = self.refresh(&mut sender, authors).await;
            response.names = (known != Some(sender.names.digest)).then(|| sender.names.clone());
        }
        self.site.senders.0.lock().insert(key, sender);
        result
    }

    async fn refresh(&self, sender: &mut Sender, authors: Vec<Principal>) -> Result<(), CallError> {
        if sender
            .looked_up
            .as_ref()
            .is_some_and(|(known, at)| *known == authors && at.elapsed() < FRESH)
        {
            return Ok(());
        }
        let names = authors.iter().map(Principal::to_string).collect();
        let lookup = call(&self.tenant, &self.peer, Kind::LookUpNames(Names { names }));
        sender.names = self.site.at_leader(lookup).await?.names.unwrap_or_default();
        sender.looked_up = Some((authors, Instant::now()));
        Ok(())
    }
}

impl Site {
    pub(super) async fn look_up_names(&self, tenant: TenantId, authors: Vec<String>) -> Result<Reply, CallError> {
        let directory = self.directory();
        let found = self.read_meta(move |tables| {
            let own_prefix = format!("site:{}/", directory.sites.name);
            let people = People::new(tables, &tenant);
            let mut names = BTreeMap::new();
            for author in authors.into_iter().map(Principal) {
                let name = match author
                    .0
                    .strip_prefix(&own_prefix)
                    .map(|local| Principal(local.to_owned()))
                {
                    Some(local) => people
                        .owner(&local)
                        .map(|person| person.name)
                        .or_else(|| Some(people.key(&local)?.name)),
                    // A third site's names go on only where its records may, and through one hub, so that an erased one cannot circle.
                    None => site_of(&author)
                        .filter(|site| has_transit(&directory.sharing(&tenant, site)))
                        .and_then(|site| sent_by(tables, &tenant, site, &author)),
                };
                names.extend(name.map(|name| (author.0, printable(&name))));
            }
            names
        });
        let names = found.await?;
        let digest = Fingerprint::of("names", &format!("{names:?}")).0;
        Ok(Reply {
            names: Some(AuthorNames { names, digest }),
            ..Reply::default()
        })
    }

    /// One step of replacing the names from a peer. `scanning` says that more are needed.
    pub(super) async fn store_names(
        &self,
        tenant: &TenantId,
        peer: &str,
        sent: AuthorNames,
    ) -> Result<Reply, CallError> {
        let directory = self.directory();
        let passes_on = has_transit(&directory.sharing(tenant, peer));
        let may_name = |site: &str| {
            // A site that sends its own records speaks for its own people.
            let is_distant = site != directory.sites.name && !directory.receives(tenant, site);
            site == peer || (passes_on && is_distant && check_site_name(site).is_ok())
        };
        let mut wanted = BTreeMap::new();
        for (author, name) in sent.names.into_iter().filter(|_| directory.receives(tenant, peer)) {
            let author = Principal(author);
            let name = printable(&name);
            let is_valid =
                !name.is_empty() && author.0.len() <= PRINCIPAL_BYTES_MAX && !author.0.contains(char::is_control);
            if is_valid && site_of(&author).is_some_and(may_name) {
                wanted.insert(author.0, name);
            }
        }
        let prefix = format!("{tenant} {peer} ");
        let known = self.stored_names(prefix.clone()).await?;
        let mut changes = Vec::from_iter(known.keys().filter(|author| !wanted.contains_key(*author)));
        changes.extend(wanted.keys().filter(|author| known.get(*author) != wanted.get(*author)));
        for author in changes.iter().take(WRITES_PER_STEP) {
            self.set_name(format!("{prefix}{author}"), wanted.get(*author).cloned())
                .await?;
        }
        Ok(Reply {
            scanning: changes.len() > WRITES_PER_STEP,
            ..Reply::default()
        })
    }

    /// Removes the names of the peers from which a tenant no longer receives, because no erasure would reach them.
    pub(super) async fn forget_names(&self, tenant: &TenantId) -> Result<(), CallError> {
        let directory = self.directory();
        if directory.sites.name.is_empty() {
            return Ok(());
        }
        for row in self.stored_names(format!("{tenant} ")).await?.into_keys() {
            if row
                .split_once(' ')
                .is_some_and(|(peer, _)| !directory.receives(tenant, peer))
            {
                self.set_name(format!("{tenant} {row}"), None).await?;
            }
        }
        Ok(())
    }

    async fn read_meta<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn ReadTables) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let read = self.engine.blocking(move |engine| {
            let found = engine.database.read(ShardId::META, |tables| read(tables));
            found.map_err(|fault| CallError::unreadable("read the names of authors", &fault))
        });
        read.await
    }

    async fn stored_names(&self, prefix: String) -> Result<BTreeMap<String, String>, CallError> {
        self.engine
            .few_rows(ShardId::META, move |_, tables| stored(tables, &prefix))
            .await
    }

    async fn set_name(&self, row: String, name: Option<String>) -> Result<(), CallError> {
        let expires_at = self.engine.clock.wall().plus(36_500 * Millis::DAY);
        let record = name.map(|value| SignInRecord {
            version: 1,
            expires_at,
            value,
        });
        let change = PeerName::change(row, record);
        self.engine
            .execute(ShardId::META, ClusterCommand::ChangeSignIn(Box::new(change)))
            .await
    }
}
