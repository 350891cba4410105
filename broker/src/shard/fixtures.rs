//! A single shard on a temporary directory, for unit tests. Shell.

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use config::Settings;
use config::effective;
use config::load::{Inputs, Override, load};
use controller::fixtures;
use controller::topics::create_topics;
use host::log_dir::LogDir;
use metadata::image::ClusterImage;
use protocol::messages::CreateTopicsRequest;
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, RingOptions};
use runtime::tasks;
use storage::store::{Store, StoreOptions};

use super::mailbox::{Lanes, Mailbox};
use super::{Parts, Shard};

/// The settings of a node that was started with these overrides.
pub(crate) fn configured(values: &[(&str, &str)]) -> Settings {
    let set = |&(name, value): &(&str, &str)| Override {
        name: name.to_owned(),
        value: value.to_owned(),
        flag: "--override",
    };
    let inputs = Inputs {
        file: None,
        mounted_file: PathBuf::from("/nonexistent/server.properties"),
        environment: Vec::new(),
        overrides: values.iter().map(set).collect(),
        ..Inputs::default()
    };
    let machine = effective::Machine {
        cores: 1,
        memory_bytes: None,
        host_name: || "box".to_owned(),
    };
    load(&inputs, &machine).unwrap().0
}

fn settings(dir: &Path) -> Arc<Settings> {
    let dir = dir.to_string_lossy();
    Arc::new(configured(&[("log.dirs", &dir), ("millrace.shards", "1")]))
}

/// A cluster with one topic, which has a replica on each broker.
pub(crate) fn cluster_with(topic: &str, partitions: i32, brokers: i16) -> Arc<ClusterImage> {
    let request = CreateTopicsRequest {
        topics: vec![fixtures::topic(topic, partitions, brokers)],
        ..Default::default()
    };
    let cluster = fixtures::cluster(brokers.into());
    let records = create_topics(&cluster, &request, &fixtures::settings(), &mut || 7).0;
    Arc::new(fixtures::apply(&cluster, &records))
}

/// Runs `body` with the shard and its store.
pub(crate) fn with_shard(body: impl AsyncFnOnce(Rc<Shard>, Rc<Store>)) {
    let dir = tempfile::tempdir().unwrap();
    let settings = settings(dir.path());
    let ring = Ring::new(&RingOptions::default()).unwrap();
    let handle = ring.clone();
    tasks::block_on(&handle, async move {
        let pool = ExtentPool::new(PoolOptions {
            idle_bytes_max: 1 << 20,
        });
        let options = StoreOptions {
            account: Default::default(),
            data_dir: settings.data_dir.clone(),
            journal_bytes: 8 << 20,
            tail_bytes_max: 8 << 20,
            late_tail_bytes_max: 8 << 20,
            shard: 0,
            directory_locks: Default::default(),
            scheduler: Default::default(),
        };
        let store = Store::open(ring.clone(), pool.clone(), options, Arc::default());
        let store = store.await.unwrap();
        let lanes = Lanes::new(vec![ring.notifier()], 16);
        let parts = Parts {
            mailbox: Mailbox::new(0, lanes, ring.clone()),
            ring,
            pool,
            stores: vec![(LogDir::new(&settings.data_dir), Some(Rc::clone(&store)))],
            control: quorum::channel().0,
            own_controller: None,
            broker_epoch: 0,
            relaxed_topics: Arc::default(),
            unrecovered: Arc::default(),
            condition: crate::watchdog::BrokerCondition::new(1, 1),
            security: security::load(&[], &Default::default()).unwrap(),
        };
        let shard = Rc::new(Shard::new(0, settings, parts));
        body(shard, Rc::clone(&store)).await;
        store.close().await.unwrap();
    });
}
