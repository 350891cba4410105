//! A store on a temporary directory, for unit tests. Shell.

use std::rc::Rc;
use std::sync::Arc;

use protocol::types::Uuid;
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, RingOptions};
use runtime::tasks::block_on;

use super::{DirectoryLocks, Store, StoreOptions};
use crate::log::LogId;

pub(crate) fn with_store(body: impl AsyncFnOnce(Rc<Store>)) {
    let dir = tempfile::tempdir().unwrap();
    let ring = Ring::new(&RingOptions::default()).unwrap();
    let pool = ExtentPool::new(PoolOptions { idle_bytes_max: 0 });
    let options = StoreOptions {
        account: Default::default(),
        data_dir: dir.path().to_owned(),
        journal_bytes: 1 << 20,
        tail_bytes_max: 1 << 20,
        late_tail_bytes_max: 0,
        shard: 0,
        directory_locks: DirectoryLocks::default(),
        scheduler: Arc::default(),
    };
    block_on(&ring, async {
        let store = Store::open(ring.clone(), pool, options, Arc::default()).await;
        body(store.unwrap()).await;
    });
}

pub(crate) fn log_id(partition: i32) -> LogId {
    LogId {
        topic_id: Uuid::from_bytes([7; 16]),
        topic: Arc::from("topic"),
        partition,
    }
}
