//! No text makes an analyser panic. `WAGGLE_SEED` chooses other texts; `make fuzz` searches for longer.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use waggle_domain::base::time::Millis;

use crate::analysers::analyse;

const NOW: Millis = Millis(1_800_000_000_000);
/// Around the ends of the calendar and of each integer type.
const NUMBERS: &str = "0 1 -1 00 12 31 32 127 128 255 256 1899 2024 9999 10000 19998 20000 32768 65,000 239977 1e9 7304485 9999999 \
    4294967296 9223372036854775807 9223372036854775808 340282366920938463463374607431768211455 0.000000000000000000000000000001 \
    1.5 3.10.2 2024-02-30 9999-12-31 0000-01-01 24:00 99:99 31st 0th twelve billion half ٣ １２ ½";
const UNITS: &str =
    "ms seconds minutes hours days weeks months quarters years decades k bn % GiB tib km dollars € pm February Friday";
const FRAMES: &[&str] = &[
    "People arrived {} ago.",
    "what happened in the last {}",
    "what did we decide as of {} ago",
    "We must ship in {}.",
    "The deadline is {} from now, until {}.",
    "We raised the limit from {} to {}.",
    "between {} and {} next year",
    "Since {} we no longer use Redis.",
    "The budget is ${}.",
    "password = {}",
];
const WORDS: &str = "we I use decided to from switched no longer not never prefer must by since until ago last next this every in on \
    of and or but because is was Redis db_password= Bearer ://a:b@c ` ``` \" ' ’ “ ( ) [ ] { } < > # - : , . ? ! … / \\ \n \r \t \0 \
    é É İ ß ǅ ﬃ 語 。 ไ 😀 \u{301} \u{200d} \u{feff} can't ’s Q4 May noon yesterday tomorrow";

fn listed(words: &'static str) -> Vec<&'static str> {
    words.split(' ').filter(|word| !word.is_empty()).collect()
}

#[test]
fn any_amount_of_any_unit_is_read() {
    for (row, number) in listed(NUMBERS).into_iter().enumerate() {
        for (column, unit) in listed(UNITS).into_iter().enumerate() {
            // Every amount in the frames that count back in time, and in one of the others.
            for frame in [FRAMES[0], FRAMES[1], FRAMES[2 + (row + column) % (FRAMES.len() - 2)]] {
                analyse(&frame.replace("{}", &format!("{number} {unit}")), NOW);
            }
        }
    }
}

#[test]
fn any_mixture_of_words_is_read_at_any_time() {
    let seed = std::env::var("WAGGLE_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let mut runner = TestRunner::new(Config {
        cases: 2_000,
        rng_seed: RngSeed::Fixed(seed),
        failure_persistence: None,
        ..Config::default()
    });
    let word = prop_oneof![3 => select(listed(WORDS)), 1 => select(listed(NUMBERS)), 1 => select(listed(UNITS))];
    let pieces = prop::collection::vec((word, select(&[" ", " ", " ", ""][..])), 0..24);
    let times = [
        NOW.0,
        NOW.0,
        0,
        -62_135_596_800_000,
        253_402_200_000_000,
        i64::MIN,
        i64::MAX,
    ];
    let result = runner.run(&(pieces, select(times.to_vec())), |(pieces, at)| {
        let text: String = pieces.into_iter().flat_map(|(word, gap)| [word, gap]).collect();
        analyse(&text, Millis(at));
        Ok(())
    });
    assert_eq!(result, Ok(()));
}
