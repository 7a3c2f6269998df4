//! Concurrent caches with a capacity and an expiry.
//!
//! moka is compiled again for each type of key and value, and the server has about twenty of those. So all caches share one type of
//! moka's, whose keys and values are boxed.

use std::any::Any;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

/// When an entry goes, although the cache has room.
#[derive(Clone, Copy, Debug)]
pub enum Expiry {
    Never,
    /// This long after it was inserted.
    Live(Duration),
    /// This long after it was last inserted or read.
    Idle(Duration),
}

/// Clones share their entries.
pub struct Cache<K, V> {
    untyped: Untyped,
    entries: PhantomData<fn(K) -> V>,
}

impl<K, V> Clone for Cache<K, V> {
    fn clone(&self) -> Self {
        Self {
            untyped: self.untyped.clone(),
            entries: PhantomData,
        }
    }
}

impl<K, V> Cache<K, V>
where
    K: Hash + Eq + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    pub fn new(entries_max: u64, expiry: Expiry) -> Self {
        Self {
            untyped: Untyped::new(entries_max, expiry, None),
            entries: PhantomData,
        }
    }

    /// A cache whose values together weigh at most `weight_max`.
    pub fn weighted(weight_max: u64, weight: fn(&V) -> u32) -> Self {
        let weigher = move |value: &Value| value.downcast_ref().map_or(0, weight);
        Self {
            untyped: Untyped::new(weight_max, Expiry::Never, Some(Box::new(weigher))),
            entries: PhantomData,
        }
    }

    pub fn get(&self, key: &(impl ToOwned<Owned = K> + ?Sized)) -> Option<V> {
        Some(typed(&self.untyped.get(&Key::new(key.to_owned()))?))
    }

    /// Unlike [`Self::get`], it does not count as a use of the entry.
    pub fn contains_key(&self, key: &(impl ToOwned<Owned = K> + ?Sized)) -> bool {
        self.untyped.contains_key(&Key::new(key.to_owned()))
    }

    pub fn insert(&self, key: K, value: V) {
        self.untyped.insert(Key::new(key), Arc::new(value));
    }

    /// The cached value, or else a new one. Of concurrent callers with one key, only one makes it.
    pub fn get_with(&self, key: K, make: impl FnOnce() -> V) -> V {
        typed(&self.untyped.get_with(Key::new(key), Box::new(|| Arc::new(make()))))
    }

    /// As [`Self::get_with`]. All of those callers get the error, which is not cached.
    pub fn try_get_with<E>(&self, key: K, make: impl FnOnce() -> Result<V, E>) -> Result<V, E>
    where
        E: Clone + Send + Sync + 'static,
    {
        let make = || match make() {
            Ok(value) => Ok(Arc::new(value) as Value),
            Err(error) => Err(Arc::new(error) as Value),
        };
        match self.untyped.try_get_with(Key::new(key), Box::new(make)) {
            Ok(value) => Ok(typed(&value)),
            Err(error) => Err(typed(&error)),
        }
    }

    pub fn invalidate(&self, key: &(impl ToOwned<Owned = K> + ?Sized)) {
        self.untyped.invalidate(&Key::new(key.to_owned()));
    }

    /// The entries are unreadable at once, but stay in memory until later calls or [`Self::free_invalidated`] drop them.
    pub fn invalidate_all(&self) {
        self.untyped.invalidate_all();
    }

    pub fn free_invalidated(&self) {
        self.untyped.run_pending_tasks();
    }

    /// The present entries, in no order.
    pub fn entries(&self) -> Vec<(K, V)>
    where
        K: Clone,
    {
        let mut entries = Vec::new();
        for (key, value) in self.untyped.entries() {
            entries.push((clone_of(&*key.0), typed(&value)));
        }
        entries
    }
}

type Value = Arc<dyn Any + Send + Sync>;
type Weigher = Box<dyn Fn(&Value) -> u32 + Send + Sync>;

fn typed<T: Clone + 'static>(value: &Value) -> T {
    clone_of(&**value)
}

fn clone_of<T: Clone + 'static>(any: &dyn Any) -> T {
    let typed: &T = any.downcast_ref().expect("a cache has one type of key and value");
    typed.clone()
}

trait AnyKey: Any + Send + Sync {
    fn equals(&self, other: &dyn Any) -> bool;
    fn hash_into(&self, hasher: &mut dyn Hasher);
}

impl<K: Hash + Eq + Send + Sync + 'static> AnyKey for K {
    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }

    fn hash_into(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

struct Key(Box<dyn AnyKey>);

impl Key {
    fn new(key: impl AnyKey) -> Self {
        Self(Box::new(key))
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        AnyKey::equals(&*self.0, &*other.0)
    }
}

impl Eq for Key {}

impl Hash for Key {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        AnyKey::hash_into(&*self.0, hasher);
    }
}

/// Its functions are not generic, so moka's are compiled in this crate alone.
#[derive(Clone)]
struct Untyped(Arc<moka::sync::Cache<Key, Value>>);

impl Untyped {
    fn new(capacity: u64, expiry: Expiry, weigher: Option<Weigher>) -> Self {
        let mut builder = moka::sync::Cache::builder().max_capacity(capacity);
        if let Some(weigher) = weigher {
            builder = builder.weigher(move |_, value| weigher(value));
        }
        builder = match expiry {
            Expiry::Never => builder,
            Expiry::Live(time) => builder.time_to_live(time),
            Expiry::Idle(time) => builder.time_to_idle(time),
        };
        Self(Arc::new(builder.build()))
    }

    fn get(&self, key: &Key) -> Option<Value> {
        self.0.get(key)
    }

    fn contains_key(&self, key: &Key) -> bool {
        self.0.contains_key(key)
    }

    fn insert(&self, key: Key, value: Value) {
        self.0.insert(key, value);
    }

    fn get_with(&self, key: Key, make: Box<dyn FnOnce() -> Value + '_>) -> Value {
        self.0.get_with(key, make)
    }

    fn try_get_with(&self, key: Key, make: Box<dyn FnOnce() -> Result<Value, Value> + '_>) -> Result<Value, Value> {
        self.0.try_get_with(key, make).map_err(Arc::unwrap_or_clone)
    }

    fn invalidate(&self, key: &Key) {
        self.0.invalidate(key);
    }

    fn invalidate_all(&self) {
        self.0.invalidate_all();
    }

    fn run_pending_tasks(&self) {
        self.0.run_pending_tasks();
    }

    fn entries(&self) -> Vec<(Arc<Key>, Value)> {
        self.0.iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_compared_by_value_and_as_a_whole() {
        let cache: Cache<(String, String), u32> = Cache::new(10, Expiry::Never);
        let key = |tenant: &str, name: &str| (tenant.to_owned(), name.to_owned());
        cache.insert(key("ab", "c"), 1);
        assert_eq!(cache.get(&key("ab", "c")), Some(1));
        assert!(!cache.contains_key(&key("a", "bc")));
        assert_eq!(cache.get_with(key("ab", "c"), || 2), 1);
        assert_eq!(cache.entries(), [(key("ab", "c"), 1)]);
        cache.invalidate(&key("ab", "c"));
        assert_eq!(cache.get(&key("ab", "c")), None);
    }

    #[test]
    fn an_error_is_not_cached() {
        let cache: Cache<String, u32> = Cache::new(10, Expiry::Never);
        assert_eq!(cache.try_get_with("a".to_owned(), || Err("busy")), Err("busy"));
        assert_eq!(cache.try_get_with("a".to_owned(), || Ok::<_, &str>(7)), Ok(7));
        assert_eq!(cache.get("a"), Some(7));
    }

    #[test]
    fn entries_go_by_their_age_and_their_weight() {
        let expired: Cache<u8, u8> = Cache::new(10, Expiry::Live(Duration::ZERO));
        expired.insert(1, 1);
        assert_eq!(expired.get(&1), None);

        let weighted: Cache<u8, u32> = Cache::weighted(10, |weight| *weight);
        weighted.insert(1, 4);
        weighted.insert(2, 11);
        weighted.free_invalidated();
        assert_eq!(weighted.entries(), [(1, 4)]);
    }
}
