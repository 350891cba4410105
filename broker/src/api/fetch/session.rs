//! A fetch session on the shard of its connection: its partitions, and the shards that watch them. Shell;
//! `partitions` has the rules.
//!
//! Fetches without a session use one too. It belongs to their connection, and the client does not know of it.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use metadata::acls::Operation;
use metadata::image::TopicImage;
use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};
use security::audit;
use security::principal::Caller;

use super::inbox::Inbox;
use super::partitions::{SessionPartitions, Target};
use super::push;
use super::read::FetchParams;
use super::watches::Watches;
use crate::api::Call;
use crate::partition::Access;
use crate::shard::Shard;

const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);

/// The state that lasts from one fetch of a client to the next.
pub(crate) struct Session {
    pub(super) partitions: RefCell<SessionPartitions>,
    pub(super) inbox: Rc<Inbox>,
    watches: Rc<Watches>,
    /// The shards that have watches for it, in ascending order.
    owners: RefCell<Vec<usize>>,
    /// The parameters of its watches.
    params: Cell<Option<FetchParams>>,
    resolved_for: RefCell<Option<Resolution>>,
    is_locked: Cell<bool>,
    /// A fetch on another connection waits for the lock.
    is_contended: Cell<bool>,
}

/// What the partitions of a session were resolved and authorized for.
struct Resolution {
    caller: Rc<Caller>,
    /// Decided when the request arrived, which may have been under an older image.
    is_follower: bool,
    /// The version of the shard's `ChangedTopics`.
    version: usize,
}

/// The use of a session by one fetch.
pub(super) struct Lock<'a>(&'a Session);

impl Session {
    pub(super) fn new(shard: &Shard) -> Rc<Self> {
        let watches = Rc::clone(&shard.fetches.watches);
        Rc::new(Self {
            partitions: RefCell::default(),
            inbox: watches.open_inbox(shard.index, shard.mailbox.lanes().shards()),
            watches,
            owners: RefCell::default(),
            params: Cell::new(None),
            resolved_for: RefCell::default(),
            is_locked: Cell::new(false),
            is_contended: Cell::new(false),
        })
    }

    /// Waits until no other fetch uses the session, and makes that fetch respond now. The fetches of one connection run
    /// one after the other anyway.
    pub(super) async fn lock(&self) -> Lock<'_> {
        let is_free = || {
            if self.is_locked.get() && !self.is_contended.replace(true) {
                self.inbox.changed.notify();
            }
            !self.is_locked.get()
        };
        self.inbox.changed.until(is_free).await;
        self.is_locked.set(true);
        Lock(self)
    }

    pub(super) fn is_contended(&self) -> bool {
        self.is_contended.get()
    }

    /// Returns the partitions that a new fetch must read or reject, in serving order. `is_follower`: the request has a
    /// replica id and is authorized for `ClusterAction`.
    pub(super) fn begin_fetch(
        &self,
        call: &Call,
        params: FetchParams,
        is_follower: bool,
    ) -> Vec<usize> {
        let shard = &call.connection.shard;
        if self.params.replace(Some(params)) != Some(params) {
            self.remove_watches(shard);
            self.resolved_for.take();
        }
        let partitions = &mut *self.partitions.borrow_mut();
        for read in self.inbox.take().notices {
            partitions.notice(read);
        }
        let resolve = |partitions: &mut SessionPartitions, slots: &[usize]| {
            resolve(call, params, is_follower, partitions, slots);
        };
        let due = if self.renew_resolution(call, is_follower, partitions) {
            let mut all = partitions.all_slots();
            partitions.sort(&mut all);
            resolve(partitions, &all);
            partitions.prune_topics();
            partitions.due()
        } else {
            let due = partitions.due();
            resolve(partitions, &due);
            due
        };
        self.remove_unneeded_watches(shard, partitions);
        if is_follower {
            self.inbox.shared.set_fetched_at(clock::monotonic());
        }
        partitions.check_invariants();
        self.inbox.keep_records();
        due
    }

    /// Whether idle partitions must be resolved and authorized again. A session may last for days.
    fn renew_resolution(
        &self,
        call: &Call,
        is_follower: bool,
        partitions: &SessionPartitions,
    ) -> bool {
        let changed = call.connection.shard.fetches.changed_topics.borrow();
        let before = self.resolved_for.replace(Some(Resolution {
            caller: Rc::clone(&call.caller),
            is_follower,
            version: changed.version(),
        }));
        let is_current = before.is_some_and(|before| {
            Rc::ptr_eq(&before.caller, &call.caller)
                && before.is_follower == is_follower
                && !changed.affect(before.version, |topic| partitions.has_topic(topic))
        });
        !is_current || (call.authorizer().is_enforced() && audit::logs_allowed_operations())
    }

    /// Records that a shard is about to read partitions, and so to watch them.
    pub(super) fn add_owner(&self, owner: usize) {
        let mut owners = self.owners.borrow_mut();
        if let Err(at) = owners.binary_search(&owner) {
            owners.insert(at, owner);
        }
    }

    /// Removes the watches on partitions that were forgotten or have a new target.
    pub(super) fn remove_unneeded_watches(
        &self,
        shard: &Rc<Shard>,
        partitions: &mut SessionPartitions,
    ) {
        let mut unwatched = partitions.take_unwatched();
        unwatched.sort_unstable();
        let key = self.inbox.shared.key;
        for of_owner in unwatched.chunk_by(|one, next| one.0 == next.0) {
            let slots: Vec<usize> = of_owner.iter().map(|(_, slot)| *slot).collect();
            push::post(shard, of_owner[0].0, move |owner| {
                owner.fetches.watches.remove(key, &slots);
            });
        }
    }

    /// Removes all watches. The next fetch reads every partition.
    fn remove_watches(&self, shard: &Rc<Shard>) {
        let owners = self.owners.take();
        if !owners.is_empty() {
            push::remove_watches(shard, self.inbox.shared.key, &owners);
            self.partitions.borrow_mut().invalidate_all();
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let key = self.inbox.shared.key;
        self.watches.close_inbox(key, self.owners.take());
    }
}

impl Drop for Lock<'_> {
    fn drop(&mut self) {
        let session = self.0;
        session.inbox.drop_records();
        session.is_locked.set(false);
        session.is_contended.set(false);
        session.inbox.changed.notify();
    }
}

/// Periodically removes the watches of the sessions that their clients have abandoned.
pub(crate) async fn expire(shard: Rc<Shard>) {
    loop {
        tasks::sleep(EXPIRY_INTERVAL).await;
        let now = clock::monotonic();
        let is_waiting = |session: &Rc<Session>| session.is_locked.get();
        let unused = shard.fetches.sessions.borrow_mut().expire(now, is_waiting);
        for session in unused {
            session.remove_watches(&shard);
        }
    }
}

/// Looks up and authorizes partitions, and finds their owners.
fn resolve(
    call: &Call,
    params: FetchParams,
    is_follower: bool,
    partitions: &mut SessionPartitions,
    slots: &[usize],
) {
    let shard = &call.connection.shard;
    let image = shard.image();
    let is_node = is_follower
        || (params.access == Access::Inspect
            && call
                .authorizer()
                .is_allowed_on_cluster(Operation::ClusterAction));
    let resolve_topic = |named: &TopicRef| match params.follower {
        _ if is_node => image.resolve(named).map(|topic| &**topic),
        Some(_) => Err(ErrorCode::TopicAuthorizationFailed),
        None => call.authorizer().resolve_topic(
            &call.connection.authorized_topics,
            &image,
            named,
            Operation::Read,
        ),
    };
    let mut previous: Option<(usize, Result<&TopicImage, ErrorCode>)> = None;
    for &slot in slots {
        let key = &partitions.get(slot).key;
        let topic = match previous {
            Some((other, topic)) if partitions.get(other).key.topic == key.topic => topic,
            Some(_) | None => resolve_topic(&key.topic),
        };
        previous = Some((slot, topic));
        let id = topic.and_then(|topic| id_in(topic, key.partition, params.access));
        let target = id.map(|id| Target {
            id,
            owner: shard.owner_of(id),
        });
        partitions.set_target(slot, target);
    }
}

/// Returns the id of the partition, or an error if it does not exist or lacks the leader that the fetch needs.
fn id_in(topic: &TopicImage, partition: i32, access: Access) -> Result<PartitionId, ErrorCode> {
    let partition_state = topic
        .partition(partition)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if partition_state.leader < 0 && access != Access::Inspect {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(PartitionId::new(topic.id, partition))
}
