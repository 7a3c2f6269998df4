//! Settings of the two allocators: jemalloc for Rust, and the C library's for RocksDB.

// A server's resident bytes are what its users see: freed pages go back to the system within a second, by a thread of
// the allocator, and few arenas keep few half-used pages.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

#[expect(
    unsafe_code,
    reason = "jemalloc reads its settings from a symbol of this name before main runs"
)]
#[unsafe(export_name = "_rjem_malloc_conf")]
static ALLOCATOR_SETTINGS: &[u8] = b"background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0,narenas:4\0";

/// glibc keeps up to eight arenas for each core, and a block that leaves RocksDB's cache is reused only in its own arena. The
/// cache would then take several times its budget. Call this before any thread starts. `MALLOC_ARENA_MAX` overrides it.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(unsafe_code, reason = "declares a function of glibc that takes two numbers")]
pub fn limit_arenas() {
    use std::ffi::c_int;

    const M_ARENA_MAX: c_int = -8;
    const CORES_PER_ARENA: usize = 4;
    unsafe extern "C" {
        safe fn mallopt(parameter: c_int, value: c_int) -> c_int;
    }
    if std::env::var_os("MALLOC_ARENA_MAX").is_none() {
        let arenas = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(CORES_PER_ARENA));
        mallopt(M_ARENA_MAX, c_int::try_from(arenas).unwrap_or(c_int::MAX));
    }
}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub fn limit_arenas() {}
