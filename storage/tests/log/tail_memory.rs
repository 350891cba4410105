//! Which logs get the memory that a store adds for lagging readers.

use storage::log::{Log, LogConfig};

use crate::harness::{Setup, append_durably, batch, id, run};

#[test]
fn only_a_log_that_is_read_stays_in_memory_for_a_lagging_reader() {
    let setup = Setup {
        tail_bytes_max: 4 << 20,
        late_tail_bytes_max: 64 << 20,
        ..Setup::default()
    };
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), setup, async |broker| {
        let create = |partition| Log::create(&broker.store, id(partition), LogConfig::default());
        let (read, unread) = (create(0), create(1));
        for number in 0..100 {
            for log in [&read, &unread] {
                append_durably(&broker.store, log, &batch(number, 1, 100_000)).await;
            }
            read.read(0, 1, i64::MAX, true).await.unwrap();
        }
        assert!(!read.is_on_disk(0));
        assert!(unread.is_on_disk(0));
        assert!(!unread.is_on_disk(99));
    });
}
