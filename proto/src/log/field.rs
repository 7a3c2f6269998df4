//! Conversions that only copy fields, declared with [`persisted!`].
//!
//! `persisted!(Alias as pb::Alias, "alias" { text, author, added_at, exact })` converts each field by its type, in both
//! directions. An error names the field, such as `alias.author`. A conversion that decides anything implements [`Persisted`]
//! by hand.

use waggle_domain::base::id::{ErasedId, EvidenceId, LinkId, MemoryId, MessageId, PairId, Principal, TenantId, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Origin, Relationship, Role};
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyId;
use waggle_domain::governance::erasure::retention::RunStatus;
use waggle_domain::state::command::DedupReason;
use waggle_domain::state::import::ImportStrategy;

use super::malformed::{Malformed, id, ids, tenant, texts, word};
use super::message::{Persisted, from_messages, needed, optional, to_messages};

/// The type of a field, and how a message holds it.
pub(super) trait Field: Sized {
    type Stored;

    fn store(&self) -> Self::Stored;

    /// `name` is for the error.
    fn load(name: &'static str, stored: Self::Stored) -> Result<Self, Malformed>;
}

/// Implements [`Persisted`] for a struct whose message has the same fields. Leaving a field out does not compile.
macro_rules! persisted {
    ($type:ty as $message:ty, $name:literal { $($field:ident),+ $(,)? }) => {
        impl $crate::log::message::Persisted for $type {
            type Message = $message;

            fn to_message(&self) -> $message {
                Self::Message {
                    $($field: $crate::log::field::Field::store(&self.$field)),+
                }
            }

            fn from_message(message: $message) -> Result<Self, $crate::log::Malformed> {
                Ok(Self {
                    $($field: $crate::log::field::Field::load(concat!($name, ".", stringify!($field)), message.$field)?),+
                })
            }
        }
    };
}
pub(super) use persisted;

impl<T: Persisted> Field for T {
    type Stored = Option<T::Message>;

    fn store(&self) -> Self::Stored {
        Some(self.to_message())
    }

    fn load(name: &'static str, stored: Self::Stored) -> Result<Self, Malformed> {
        needed(name, stored)
    }
}

impl<T: Persisted> Field for Option<T> {
    type Stored = Option<T::Message>;

    fn store(&self) -> Self::Stored {
        self.as_ref().map(T::to_message)
    }

    fn load(_: &'static str, stored: Self::Stored) -> Result<Self, Malformed> {
        optional(stored)
    }
}

impl<T: Persisted> Field for Vec<T> {
    type Stored = Vec<T::Message>;

    fn store(&self) -> Self::Stored {
        to_messages(self)
    }

    fn load(name: &'static str, stored: Self::Stored) -> Result<Self, Malformed> {
        from_messages(name, stored)
    }
}

/// Implements [`Field`] from a function for each direction.
macro_rules! field {
    ($type:ty as $stored:ty, $store:expr, $load:expr) => {
        impl Field for $type {
            type Stored = $stored;

            fn store(&self) -> $stored {
                let store: fn(&Self) -> $stored = $store;
                store(self)
            }

            fn load(name: &'static str, stored: $stored) -> Result<Self, Malformed> {
                let load: fn(&'static str, $stored) -> Result<Self, Malformed> = $load;
                load(name, stored)
            }
        }
    };
}

/// Types that a message holds as they are.
macro_rules! unchanged {
    ($($type:ty),+) => {
        $(field!($type as $type, Clone::clone, |_, stored| Ok(stored));)+
    };
}

/// IDs of 16 bytes: alone, optional and in a list.
macro_rules! identities {
    ($($type:ty),+) => {$(
        field!($type as Vec<u8>, |one| one.bytes().to_vec(), |name, bytes| id(name, &bytes, <$type>::from_bytes));
        field!(
            Option<$type> as Option<Vec<u8>>,
            |one| one.as_ref().map(Field::store),
            |name, bytes| bytes.map(|bytes| <$type>::load(name, bytes)).transpose()
        );
        field!(
            Vec<$type> as Vec<Vec<u8>>,
            |all| all.iter().map(Field::store).collect(),
            |name, all| ids(name, &all, <$type>::from_bytes)
        );
    )+};
}

/// Enums, which a message holds by their numbers.
macro_rules! numbered {
    ($($type:ty),+) => {
        $(field!($type as i32, |one| one.number().into(), |name, number| word(name, number, <$type>::from_number));)+
    };
}

unchanged! { bool, u32, u64, String, Option<u32>, Option<String>, Vec<u8>, Vec<u32> }
identities! { ErasedId, EvidenceId, LinkId, MemoryId, MessageId, PairId, TurnId }
numbered! { Confidence, DedupReason, ImportStrategy, Kind, Origin, Relationship, Role, RunStatus }

field! { Millis as i64, |at| at.0, |_, at| Ok(Millis(at)) }
field! { Option<Millis> as Option<i64>, |at| at.map(|at| at.0), |_, at| Ok(at.map(Millis)) }
field! { Fingerprint as u64, |one| one.0, |_, one| Ok(Fingerprint(one)) }
field! { Option<Fingerprint> as Option<u64>, |one| one.map(|one| one.0), |_, one| Ok(one.map(Fingerprint)) }
field! { Principal as String, |who| who.0.clone(), |_, who| Ok(Principal(who)) }
field! { KeyId as String, |key| key.0.clone(), |_, key| Ok(KeyId(key)) }
field! { TenantId as String, |id| id.as_str().to_owned(), |name, text| tenant(name, &text) }
field! { Vec<String> as Vec<String>, Clone::clone, texts }
