//! Moves between two shards under everything that may go wrong: steps come late, twice, out of order or from a driver that
//! was replaced long ago; rows are read from replicas that lag; writers ask either shard at any time. Whatever happens, at
//! most one shard serves a tenant, and no acknowledged write is lost or doubled.

mod must_hold;
mod shard;
mod world;

use waggle_domain::cluster::placement::moves::MoveState;

use world::World;

#[test]
fn nothing_is_lost_doubled_or_served_twice_whoever_dies_between_two_steps() {
    search(15);
}

#[test]
fn nothing_is_lost_doubled_or_served_twice_in_a_long_search() {
    search(60);
}

fn search(seeds: usize) {
    let (mut done, mut aborted, mut writes) = (0, 0, 0);
    for seed in 1..=seeds as u64 {
        let mut world = World::new(seed);
        for _ in 0..2_000 {
            match world.random.below(12) {
                0 => world.start(),
                1..=3 => world.write(),
                4..=5 => world.send(),
                6..=7 => world.read_chunk(),
                8 => world.prove(),
                9..=10 => world.deliver(),
                _ => world.decide(),
            }
            world.check();
        }
        world.settle();
        world.check_rows();
        done += world
            .placement
            .moves
            .iter()
            .filter(|known| known.state == MoveState::Done)
            .count();
        aborted += world
            .placement
            .moves
            .iter()
            .filter(|known| known.state == MoveState::Aborted)
            .count();
        writes += world.acknowledged.len();
    }
    assert!(
        done >= seeds / 3 && aborted >= seeds / 3 && writes > seeds * 34,
        "{done} done, {aborted} aborted, {writes} writes"
    );
}
