//! The trash and a tenant's restore.

use waggle_domain::base::id::{ErasedId, MemoryId, Principal, TurnId};
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::removal::{HiddenPassages, Removal, RemovalCause, RemovalKey, RemovedKind};
use waggle_domain::state::recovery::{
    Difference, Recovery, RecoveryStep, RemovalRow, RemovalState, RestorePage, Switching, TrashEntry,
};

use super::generated as pb;
use super::malformed::{Malformed, bounded, id, ids, need, tenant, word};
use super::message::{Persisted, from_messages, needed, optional, to_messages};

fn bytes(all: &[ErasedId]) -> Vec<Vec<u8>> {
    all.iter().map(|id| id.bytes().to_vec()).collect()
}

fn items(all: &[Vec<u8>]) -> Result<Vec<ErasedId>, Malformed> {
    ids("removal.ids", all, ErasedId::from_bytes)
}

fn item(bytes: &[u8]) -> Result<ErasedId, Malformed> {
    id("removal.id", bytes, ErasedId::from_bytes)
}

fn kind(number: i32) -> Result<RemovedKind, Malformed> {
    word("removal.kind", number, RemovedKind::from_number)
}

impl Persisted for Recovery {
    type Message = pb::Recovery;

    fn to_message(&self) -> Self::Message {
        use pb::recovery::{Mask, Purge, Stage, Step as Case, Switch, Untrash};
        let step = match &self.step {
            RecoveryStep::Untrash { project, ids } => Case::Untrash(Untrash {
                project: project.clone(),
                ids: bytes(ids),
            }),
            RecoveryStep::Purge { last_batch, ids } => Case::Purge(Purge {
                last_batch: *last_batch,
                ids: bytes(ids),
            }),
            RecoveryStep::Begin(list) => Case::Begin(*list),
            RecoveryStep::Stage(list, all) => Case::Stage(Stage {
                list: *list,
                differences: to_messages(all),
            }),
            RecoveryStep::Switch { list, keeps_later } => Case::Switch(Switch {
                list: *list,
                keeps_later: *keeps_later,
            }),
            RecoveryStep::Mask { erasures, items } => Case::Mask(Mask {
                erasures: *erasures,
                items: to_messages(items),
            }),
            RecoveryStep::Continue => Case::Advance(true),
            RecoveryStep::Discard(until) => Case::Discard(until.0),
        };
        pb::Recovery {
            tenant: self.tenant.to_string(),
            step: Some(step),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use pb::recovery::Step as Case;
        let step = match need("recovery.step", m.step)? {
            Case::Untrash(m) => RecoveryStep::Untrash {
                project: m.project,
                ids: items(&m.ids)?,
            },
            Case::Purge(m) => RecoveryStep::Purge {
                last_batch: m.last_batch,
                ids: items(&m.ids)?,
            },
            Case::Begin(list) => RecoveryStep::Begin(list),
            Case::Stage(m) => RecoveryStep::Stage(m.list, from_messages("recovery.differences", m.differences)?),
            Case::Switch(m) => RecoveryStep::Switch {
                list: m.list,
                keeps_later: m.keeps_later,
            },
            Case::Mask(m) => RecoveryStep::Mask {
                erasures: m.erasures,
                items: from_messages("recovery.items", m.items)?,
            },
            Case::Advance(_) => RecoveryStep::Continue,
            Case::Discard(until) => RecoveryStep::Discard(Millis(until)),
        };
        Ok(Self {
            tenant: tenant("recovery.tenant", &m.tenant)?,
            step,
        })
    }
}

impl Persisted for Difference {
    type Message = pb::Difference;

    fn to_message(&self) -> Self::Message {
        use pb::difference::Kind as Case;
        let (kind, vector) = match self {
            Self::Put(record, vector) => (
                Case::Put(record.to_message()),
                vector.as_ref().map(Persisted::to_message),
            ),
            Self::Version(_, version) => (Case::Version(version.to_message()), None),
            Self::Hide(passages) => (Case::Hide(passages.to_message()), None),
            Self::HideSpans(hidden) => (Case::HideSpans(hidden.to_message()), None),
            Self::Section(record) => (Case::Section(record.to_message()), None),
            Self::Remove(kind, _) => (Case::Remove(*kind as i32), None),
        };
        let id = if matches!(
            self,
            Self::Put(..) | Self::Hide(_) | Self::HideSpans(_) | Self::Section(_)
        ) {
            Vec::new()
        } else {
            self.id().bytes().to_vec()
        };
        pb::Difference {
            kind: Some(kind),
            id,
            vector,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use pb::difference::Kind as Case;
        Ok(match need("difference", m.kind)? {
            Case::Put(record) => Self::Put(Persisted::from_message(record)?, optional(m.vector)?),
            Case::Version(version) => Self::Version(
                id("difference.id", &m.id, MemoryId::from_bytes)?,
                Box::new(Persisted::from_message(version)?),
            ),
            Case::Hide(passages) => Self::Hide(Persisted::from_message(passages)?),
            Case::HideSpans(hidden) => Self::HideSpans(Persisted::from_message(hidden)?),
            Case::Section(record) => Self::Section(Box::new(Persisted::from_message(record)?)),
            Case::Remove(number) => Self::Remove(kind(number)?, item(&m.id)?),
        })
    }
}

impl Persisted for HiddenPassages {
    type Message = pb::HiddenPassages;

    fn to_message(&self) -> Self::Message {
        pb::HiddenPassages {
            project_key: self.project_key.clone(),
            turn: self.turn.bytes().to_vec(),
            statements: self.statements.iter().map(|statement| statement.0).collect(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        bounded("passages.statements", m.statements.len())?;
        let turn = id("passages.turn", &m.turn, TurnId::from_bytes)?;
        Ok(Self::new(
            m.project_key,
            turn,
            m.statements.into_iter().map(Fingerprint).collect(),
        ))
    }
}

impl Persisted for RestorePage {
    type Message = pb::RestorePage;

    fn to_message(&self) -> Self::Message {
        use pb::restore_page::{ProjectOf, Range};
        pb::RestorePage {
            contents: to_messages(&self.contents),
            covers: self.covers.map(|(kind, after, until)| Range {
                kind: kind as i32,
                after: after.bytes().to_vec(),
                until: until.bytes().to_vec(),
            }),
            searched_at: self.searched_at.0,
            erased_texts: self
                .erased_texts
                .as_ref()
                .map(|all| pb::ErasedTexts { all: to_messages(all) }),
            projects: self
                .projects
                .iter()
                .map(|(id, project)| ProjectOf {
                    memory: id.bytes().to_vec(),
                    project: project.clone(),
                })
                .collect(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        let projects = m
            .projects
            .into_iter()
            .map(|of| Ok((id("page.memory", &of.memory, MemoryId::from_bytes)?, of.project)));
        let covers = m
            .covers
            .map(|range| Ok::<_, Malformed>((kind(range.kind)?, item(&range.after)?, item(&range.until)?)));
        Ok(Self {
            contents: from_messages("page.contents", m.contents)?,
            covers: covers.transpose()?,
            searched_at: Millis(m.searched_at),
            erased_texts: m
                .erased_texts
                .map(|texts| from_messages("page.texts", texts.all))
                .transpose()?,
            projects: projects.collect::<Result<_, Malformed>>()?,
        })
    }
}

impl Persisted for Switching {
    type Message = pb::removal_row::Switching;

    fn to_message(&self) -> Self::Message {
        Self::Message {
            next: self.next.to_bytes(),
            batch: self.batch,
            keeps_later: self.keeps_later,
            keeps_undo: self.keeps_undo,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            next: need("switching.next", RemovalKey::from_bytes(&m.next))?,
            batch: m.batch,
            keeps_later: m.keeps_later,
            keeps_undo: m.keeps_undo,
        })
    }
}

impl Persisted for RemovalRow {
    type Message = pb::RemovalRow;

    fn to_message(&self) -> Self::Message {
        use pb::removal_row::{self as row, Kind as Case};
        let list = |(number, since): (u64, Millis)| row::List { number, since: since.0 };
        let kind = match self {
            Self::State(state) => Case::State(row::State {
                default_days: state.default_days,
                last_batch: state.last_batch,
                staging: state.staging.map(list),
                switching: state.switching.as_ref().map(Persisted::to_message),
                undo: state.undo.map(list),
                switched: state.switched,
            }),
            Self::Record(one) => Case::Record(row::Removal {
                kind: one.kind as i32,
                cause: one.cause as i32,
                at: one.at.0,
                author: one.author.0.clone(),
                batch: one.batch,
                site: one.site.clone(),
                version: one.version,
                is_dependent: one.is_dependent,
                gone_at: one.gone_at.map(|at| at.0),
            }),
            Self::Entry(entry) => Case::Entry(row::Entry {
                key: Some(entry.key.to_message()),
                kind: entry.kind as i32,
                batch: entry.batch,
                project: entry.project.clone(),
                parents: bytes(&entry.parents),
                expires_at: entry.expires_at.0,
            }),
            Self::Erasure(record) => Case::Erasure(record.to_message()),
            Self::Hidden(hidden) => Case::Hidden(hidden.to_message()),
            Self::Moved(moved) => Case::Moved(moved.to_message()),
            Self::ErasedParts(parts) => Case::ErasedParts(parts.to_message()),
            Self::Time(at) => Case::Time(at.0),
            Self::ErasedText(record) => Case::ErasedText(record.to_message()),
            Self::Watches(watches) => Case::Watches(watches.to_message()),
            Self::Index => Case::Index(true),
            Self::Clearing(batch) => Case::Clearing(*batch),
            Self::Difference(difference) => Case::Difference(difference.to_message()),
            Self::Trashed(row) => Case::Trashed(super::encode_row(row)),
        };
        pb::RemovalRow { kind: Some(kind) }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        use pb::removal_row::{Kind as Case, List};
        let list = |list: List| (list.number, Millis(list.since));
        Ok(match need("removal", m.kind)? {
            Case::State(m) => Self::State(RemovalState {
                default_days: m.default_days,
                last_batch: m.last_batch,
                staging: m.staging.map(list),
                switching: optional(m.switching)?,
                undo: m.undo.map(list),
                switched: m.switched,
            }),
            Case::Record(m) => Self::Record(Removal {
                kind: kind(m.kind)?,
                cause: word("removal.cause", m.cause, RemovalCause::from_number)?,
                at: Millis(m.at),
                author: Principal(m.author),
                batch: m.batch,
                site: m.site,
                version: m.version,
                is_dependent: m.is_dependent,
                gone_at: m.gone_at.map(Millis),
            }),
            Case::Entry(m) => Self::Entry(TrashEntry {
                key: needed("entry.key", m.key)?,
                kind: kind(m.kind)?,
                batch: m.batch,
                project: m.project,
                parents: items(&m.parents)?,
                expires_at: Millis(m.expires_at),
            }),
            Case::Erasure(m) => Self::Erasure(Persisted::from_message(m)?),
            Case::Hidden(m) => Self::Hidden(Persisted::from_message(m)?),
            Case::Moved(m) => Self::Moved(Persisted::from_message(m)?),
            Case::ErasedParts(m) => Self::ErasedParts(Persisted::from_message(m)?),
            Case::Time(at) => Self::Time(Millis(at)),
            Case::ErasedText(m) => Self::ErasedText(Persisted::from_message(m)?),
            Case::Watches(m) => Self::Watches(Persisted::from_message(m)?),
            Case::Index(_) => Self::Index,
            Case::Clearing(batch) => Self::Clearing(batch),
            Case::Difference(m) => Self::Difference(Persisted::from_message(m)?),
            Case::Trashed(bytes) => {
                // These two hold rows themselves, and could nest without end.
                let is_flat =
                    |row: &pb::Row| !matches!(row.row, Some(pb::row::Row::Removal(_) | pb::row::Row::Held(_)));
                Self::Trashed(Box::new(needed(
                    "removal.trashed",
                    Some(super::decode(&bytes)?).filter(is_flat),
                )?))
            }
        })
    }
}
