//! Unpredictable random numbers. Shell: the key comes from the operating system.

use std::collections::hash_map::RandomState;
use std::hash::BuildHasher as _;

/// Returns a generator that hashes a counter with a random key from the operating system.
pub fn random_source() -> impl FnMut() -> u64 + Send + Clone + 'static {
    let key = RandomState::new();
    let mut counter = 0_u64;
    move || {
        counter += 1;
        key.hash_one(counter)
    }
}
