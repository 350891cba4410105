//! The shards of one process: real ones, with their storage and the lanes between them. They share the machine's thread and
//! ring, so their tasks interleave; now and then one of them is late with its mail.

use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::rc::{Rc, Weak};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use config::Settings;
use host::log_dir::{LogDir, LogDirs};
use metadata::delta::ImageChange;
use metadata::image::ClusterImage;
use protocol::partition_id::PartitionId;
use quorum::ControlHandle;
use runtime::clock;
use runtime::ring::{Ring, SimulatedSocket, Socket};
use runtime::tasks::{self, Scheduler, Task};
use storage::journal::JOURNAL_BYTES_MIN;
use storage::recovery::{RecoveryOptions, RecoveryReport, Topics, recover};
use storage::store::{DirectoryLocks, Store, StoreOptions};

use super::broker::Environment;
use super::clients::consumer::Positions;
use super::world::World;
use crate::disks::assignment;
use crate::disks::relaxed_topics::RelaxedTopics;
use crate::maintenance::cleaner::{self, Cleaner, Worker};
use crate::maintenance::scrubber::{self, Scrubber};
use crate::maintenance::{compaction, scrub};
use crate::net::connection;
use crate::partition::Partition;
use crate::shard::mailbox::{Lanes, Mailbox};
use crate::shard::placement::{Placer, StartupLogs};
use crate::shard::{ACCEPTOR, Parts, Shard, balancing, run};
use crate::watchdog::BrokerCondition;

/// How often one shard is late with a metadata change.
const LATE_PERMILLE: u64 = 300;
/// For how long, in microseconds.
const LATE_BY: (u64, u64) = (100, 20_000);

type Stores = Vec<(Arc<LogDir>, Option<Rc<Store>>)>;

pub(crate) struct Shards {
    all: Vec<Rc<Shard>>,
    placer: RefCell<Placer>,
    pub(crate) relaxed_topics: Arc<RelaxedTopics>,
    /// The shard that is not draining its mailbox.
    late: Cell<Option<usize>>,
    moves_interval: Option<Duration>,
    world: Rc<World>,
}

/// What the shards of a process are made of.
pub(crate) struct Assembly<'a> {
    pub(crate) env: &'a Environment,
    pub(crate) settings: &'a Arc<Settings>,
    pub(crate) ring: &'a Ring,
    pub(crate) dirs: &'a LogDirs,
    pub(crate) condition: &'a Arc<BrokerCondition>,
    pub(crate) control: ControlHandle,
    pub(crate) broker_epoch: i64,
    pub(crate) image: &'a Arc<ClusterImage>,
}

impl Assembly<'_> {
    /// Recovers the directories and makes the shards. `None`: the first directory cannot be used.
    pub(crate) async fn open(self, scheduler: &Scheduler) -> Option<Rc<Shards>> {
        let mut recovered = Vec::new();
        for dir in self.dirs.iter() {
            recovered.push(self.recover(dir).await);
        }
        let mut stores = Vec::new();
        let directory_locks = DirectoryLocks::default();
        let disks = run::shared_disks(
            self.settings,
            self.dirs.len(),
            self.env.tuning.direct_writes_seed,
        );
        for shard in 0..self.settings.shards {
            stores.push(
                self.open_stores(shard, &recovered, &disks, &directory_locks)
                    .await,
            );
        }
        if self.dirs[0].is_offline() {
            let opened = stores.iter().flatten();
            let opened = opened.filter_map(|(_, store)| store.as_ref());
            opened.for_each(|store| store.abandon());
            return None;
        }
        let shards = Rc::new(self.assemble(stores, &recovered));
        let drained = Rc::downgrade(&shards);
        scheduler.add_source(move || drained.upgrade().is_some_and(|shards| shards.drain()));
        Some(shards)
    }

    async fn recover(&self, dir: &LogDir) -> RecoveryReport {
        let image = self.image;
        let topics = Topics {
            name_of: &|id| image.topic_by_id(id).map(|topic| topic.name.to_string()),
            is_deleted: &|id| image.topic_by_id(id).is_none(),
        };
        let options = RecoveryOptions::default();
        let recovered = recover(&options, self.ring, &self.env.pool, &dir.path, topics).await;
        let recovered = recovered.inspect_err(|error| dir.take_offline(error));
        recovered.unwrap_or_default()
    }

    async fn open_stores(
        &self,
        shard: u32,
        recovered: &[RecoveryReport],
        disks: &[run::SharedDisk],
        directory_locks: &DirectoryLocks,
    ) -> Stores {
        let mut stores = Vec::new();
        for ((dir, recovered), disk) in self.dirs.iter().zip(recovered).zip(disks) {
            let options = StoreOptions {
                data_dir: dir.path.clone(),
                journal_bytes: JOURNAL_BYTES_MIN + (64 << 10),
                tail_bytes_max: self.env.tuning.tail_bytes,
                late_tail_bytes_max: 2 * self.env.tuning.tail_bytes,
                shard,
                scheduler: Arc::clone(&disk.scheduler),
                account: Arc::clone(&disk.account),
                directory_locks: directory_locks.clone(),
            };
            let mut store = None;
            if !dir.is_offline() {
                let (ring, pool) = (self.ring.clone(), self.env.pool.clone());
                let opened = Store::open(ring, pool, options, Arc::clone(&recovered.listed)).await;
                store = opened.inspect_err(|error| dir.take_offline(error)).ok();
            }
            stores.push((Arc::clone(dir), store));
        }
        stores
    }

    fn open_relaxed_topics(&self) -> Arc<RelaxedTopics> {
        let disk_id = self.dirs[0].id.get().unwrap().to_string();
        let folder = self.env.link_files.path().join(disk_id);
        std::fs::create_dir_all(&folder).unwrap();
        Arc::new(RelaxedTopics::open(&folder, self.dirs))
    }

    fn assemble(&self, stores: Vec<Stores>, recovered: &[RecoveryReport]) -> Shards {
        let (settings, world) = (self.settings, &self.env.world);
        let notifiers = vec![self.ring.notifier(); stores.len()];
        let lanes = Lanes::new(notifiers, settings.limits.mailbox_messages as usize);
        let fenced = recovered.iter().flat_map(|report| &report.offline);
        let fenced: Arc<[PartitionId]> = fenced.copied().collect();
        let security = security::load(&settings.listeners, settings.layers()).unwrap();
        let listed = recovered.iter().flat_map(|report| report.listed.iter());
        let startup_logs = StartupLogs::default();
        startup_logs.get_or_init(|| listed.map(|listed| listed.id).collect());
        let mut placer = Placer::new(settings.node_id, stores.len(), startup_logs);
        let change = ImageChange::initial(self.image);
        let placement = placer.place(self.image, &change);
        let relaxed_topics = self.open_relaxed_topics();
        relaxed_topics.update(self.image, &change, settings.durability);
        let shard = |(index, stores)| {
            let parts = Parts {
                ring: self.ring.clone(),
                pool: self.env.pool.clone(),
                stores,
                mailbox: Mailbox::new(index, Arc::clone(&lanes), self.ring.clone()),
                control: self.control.clone(),
                own_controller: None,
                broker_epoch: self.broker_epoch,
                relaxed_topics: Arc::clone(&relaxed_topics),
                unrecovered: Arc::clone(&fenced),
                condition: Arc::clone(self.condition),
                security: Arc::clone(&security),
            };
            let shard = Rc::new(Shard::new(index, Arc::clone(settings), parts));
            let mut random = world.random.borrow_mut().fork();
            *shard.random_source.borrow_mut() = Box::new(move || random.next_u64());
            shard.apply_image(Arc::clone(self.image), placement.clone(), &change);
            shard
        };
        Shards {
            all: stores.into_iter().enumerate().map(shard).collect(),
            placer: RefCell::new(placer),
            relaxed_topics,
            late: Cell::default(),
            moves_interval: self.env.tuning.shard_moves_interval,
            world: Rc::clone(world),
        }
    }
}

impl Shards {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Rc<Shard>> {
        self.all.iter()
    }

    /// An open replica, with its shard.
    pub(crate) fn replica(&self, id: PartitionId) -> Option<(Rc<Shard>, Rc<Partition>)> {
        self.iter()
            .find_map(|shard| Some((Rc::clone(shard), shard.partitions.get(id)?)))
    }

    pub(crate) fn owner_of(&self, id: PartitionId) -> Option<&Rc<Shard>> {
        self.iter().find(|shard| shard.owner_of(id) == shard.index)
    }

    pub(crate) fn high_watermarks(&self) -> Positions {
        let open = self.iter().flat_map(|shard| shard.partitions.all_open());
        open.map(|(id, partition)| (id, partition.high_watermark().get()))
            .collect()
    }

    /// Whether all shards know of a replica on this broker.
    pub(crate) fn is_assigned(&self, id: PartitionId) -> bool {
        self.iter().all(|shard| {
            let image = shard.image();
            let assignment = image.partition(id);
            assignment.is_some_and(|found| found.replicas.contains(&shard.settings.node_id))
        })
    }

    /// Starts the shards' tasks; each of those returned ends with its shard, and says whether that was flushed.
    pub(crate) fn serve(&self) -> Vec<Task<bool>> {
        let (cleaner, rounds) = Cleaner::channel();
        let ring = self.all[0].ring.clone();
        let cleaning = async move {
            let start = |worker: Worker| {
                let ring = ring.clone();
                tasks::spawn(async move { worker.run(&ring).await }).detach();
                true
            };
            cleaner::serve(&ring, &rounds, start).await;
        };
        tasks::spawn(cleaning).detach();
        self.start_scrubber();
        let serve = |shard: &Rc<Shard>| {
            if shard.settings.cleaner.enabled {
                tasks::spawn(compaction::run(Rc::clone(shard), cleaner.clone())).detach();
            }
            tasks::spawn(assignment::run(Rc::clone(shard))).detach();
            if let Some(interval) = self.moves_interval
                && balancing::is_balancer(shard)
            {
                let world = Rc::clone(&self.world);
                let continues = move || !world.have_faults_ended.get();
                tasks::spawn(balancing::random::run(
                    Rc::clone(shard),
                    interval,
                    continues,
                ))
                .detach();
            }
            let (reports, _) = mpsc::sync_channel(1);
            tasks::spawn(run::serve(Rc::clone(shard), reports))
        };
        self.all.iter().map(serve).collect()
    }

    fn start_scrubber(&self) {
        let (ring, rate) = (
            self.all[0].ring.clone(),
            self.all[0].settings.scrub.bytes_per_second,
        );
        if rate > 0.0 {
            let (scrubber, queue) = Scrubber::channel();
            tasks::spawn(async move { scrubber::serve(&ring, &queue, rate).await }).detach();
            for shard in &self.all {
                tasks::spawn(scrub::run(Rc::clone(shard), scrubber.clone())).detach();
            }
        }
    }

    /// Gives a connection to the shard that the acceptor chooses.
    pub(crate) fn accept(&self, socket: Rc<dyn SimulatedSocket>, peer: SocketAddr) {
        let counts = &self.all[ACCEPTOR].clients.counts;
        if counts.count(peer.ip(), 0).is_ok() {
            let target = counts.choose_shard();
            connection::open(&self.all[target], Socket::simulated(socket), peer, 0);
        }
    }

    /// Sends a new image through the lanes, as the observer's thread does.
    pub(crate) fn publish(self: &Rc<Self>, image: &Arc<ClusterImage>, change: ImageChange) {
        self.relaxed_topics
            .update(image, &change, self.all[0].settings.durability);
        let placement = self.placer.borrow_mut().place(image, &change);
        let change = Arc::new(change);
        for shard in &self.all {
            // to wait for room in the lane would stop the only thread
            shard.mailbox.drain(shard);
            let (image, change) = (Arc::clone(image), Arc::clone(&change));
            let placement = placement.clone();
            let apply = move |shard: &Rc<Shard>| shard.apply_image(image, placement, &change);
            shard.mailbox.lanes().send(shard.index, apply);
        }
        if self.all.len() > 1 && self.late.get().is_none() {
            self.maybe_delay_one();
        }
    }

    fn maybe_delay_one(self: &Rc<Self>) {
        let random = &mut *self.world.random.borrow_mut();
        if !random.chance(LATE_PERMILLE) {
            return;
        }
        let late = usize::try_from(random.below(self.all.len() as u64)).unwrap();
        self.late.set(Some(late));
        let until = clock::monotonic() + Duration::from_micros(random.between(LATE_BY));
        let shards = Rc::clone(self);
        let catch_up = async move {
            tasks::sleep_until(until).await;
            shards.late.set(None);
        };
        tasks::spawn(catch_up).detach();
    }

    fn on_time(&self) -> impl Iterator<Item = &Rc<Shard>> {
        let all = self.all.iter();
        all.filter(|shard| self.late.get() != Some(shard.index))
    }

    /// Says whether more mail is left.
    fn drain(&self) -> bool {
        for shard in self.on_time() {
            shard.mailbox.drain(shard);
        }
        self.have_mail()
    }

    pub(crate) fn have_mail(&self) -> bool {
        self.on_time().any(|shard| shard.mailbox.has_mail())
    }

    /// Whether only a restart brings some directory back.
    pub(crate) fn have_failed_directory(&self) -> bool {
        self.all.iter().any(|shard| {
            shard.disks.all.iter().any(|disk| disk.dir.is_offline())
                || shard.disks.stores().any(|store| store.has_failed_write())
        })
    }

    pub(crate) fn have_directory_move(&self) -> bool {
        self.iter()
            .any(|shard| !shard.disks.moves.borrow().is_empty())
    }

    /// Breaks the cycles of references that a process which is killed leaves behind; what is left of the shards.
    pub(crate) fn abandon(&self) -> Vec<Weak<Shard>> {
        for shard in &self.all {
            // a shard and its connections hold each other
            let connections = std::mem::take(&mut *shard.clients.connections.borrow_mut());
            for (_, connection) in connections {
                if connection.has_moved_here.get() {
                    self.world.coverage.count("follower connections moved");
                }
            }
            // and so do a store and its logs
            shard.disks.stores().for_each(|store| store.abandon());
        }
        self.all.iter().map(Rc::downgrade).collect()
    }
}
