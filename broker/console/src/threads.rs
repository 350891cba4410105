//! The threads for one kind of work, which client addresses get in turn. Shell.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};

use tokio::sync::{AcquireError, Mutex, OwnedSemaphorePermit, Semaphore};

/// The requests of one address wait for this lock in order, and its holder waits for a thread.
type AddressQueue = Mutex<()>;

pub(crate) struct Threads {
    free: Arc<Semaphore>,
    queues: Mutex<BTreeMap<IpAddr, Weak<AddressQueue>>>,
}

impl Threads {
    pub(crate) fn new(count: usize) -> Self {
        Self {
            free: Arc::new(Semaphore::new(count)),
            queues: Mutex::default(),
        }
    }

    /// Waits behind one request of each other address at most, so a flood delays only its own address.
    pub(crate) async fn acquire(
        &self,
        address: IpAddr,
    ) -> Result<OwnedSemaphorePermit, AcquireError> {
        let queue = self.queue_of(address).await;
        let _first_in_queue = queue.lock().await;
        Arc::clone(&self.free).acquire_owned().await
    }

    async fn queue_of(&self, address: IpAddr) -> Arc<AddressQueue> {
        let mut queues = self.queues.lock().await;
        queues.retain(|_, queue| queue.strong_count() > 0);
        let queue = queues.get(&address).and_then(Weak::upgrade);
        let queue = queue.unwrap_or_default();
        queues.insert(address, Arc::downgrade(&queue));
        queue
    }
}
