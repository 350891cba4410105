//! Kills a broker under load and measures the time from its restart until a record is written and
//! read. Then checks that no acknowledged record is lost. Shell.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use client::{Connection, ResponseError};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{FetchRequest, PartitionProduceData, ProduceRequest, TopicProduceData};
use protocol::records::{BatchBuilder, BatchOptions};
use runtime::ring::Ring;
use runtime::{clock, tasks};

use super::results::Measured;
use crate::client::cluster::{self, NewTopics, Topic};
use crate::client::connector::Connector;
use crate::local::cluster::{Cluster, RETRY_BACKOFF, new_ring};
use crate::local::figures::{GIB, grouped};
use crate::local::layout::Layout;
use crate::local::load;
use crate::local::site::Site;
use crate::local::time::{since, sleep};
use crate::run::live::Live;
use crate::run::options::RunOptions;
use crate::run::outcome::Outcome;
use crate::run::{runner, setup};
use crate::workload::Workload;
use crate::workload::units::to_whole;

const LOAD: &str = "{producersPerTopic: 8, arrivals: closed, producerConfig: {linger.ms: '5'}}";
const TOPIC: &str = "recovery";
const PARTITIONS: f64 = 1000.0;
const PARTITIONS_MIN: u64 = 16;
const FILL_BYTES: u64 = 10 * GIB;
/// A slow disk gets less data instead of more time.
const FILL_TIME_MAX: Duration = Duration::from_secs(150);
/// The share of the usable disk space for the fill. The rest is for the journal and the last load.
const FILL_SHARE: f64 = 0.7;
/// How long the last load runs before the kill, and how long the broker then stays down.
const LOAD_TIME: Duration = Duration::from_secs(2);
const DOWN_TIME: Duration = Duration::from_secs(2);
const READY_TIMEOUT: Duration = Duration::from_mins(2);
const REQUEST_TIMEOUT_MS: i32 = 30_000;

/// The load during which the broker was killed.
#[derive(Debug)]
struct Killed {
    /// The id in its records.
    run: u32,
    topic: Topic,
    /// The end offset of each partition before it.
    starts: Vec<i64>,
    outcome: Outcome,
}

pub(super) fn measure(site: &Site<'_>, layout: Layout, scale: f64) -> Result<Measured> {
    let mut cluster = Cluster::start(site, layout)?;
    let ring = new_ring()?;
    let partitions = to_whole(PARTITIONS * scale).max(PARTITIONS_MIN);
    let connector = cluster.options().connector;
    tasks::block_on(&ring, Box::pin(create(&ring, &connector, partitions)))?;
    let workload = Workload {
        existing_topics: vec![TOPIC.to_owned()],
        ..Workload::parse(LOAD)?
    };
    let wanted_bytes = FILL_BYTES as f64 * scale;
    let filled = fill(&mut cluster, &workload, wanted_bytes)?;
    let killed = kill_under_load(&mut cluster, &workload, scale)?;
    sleep(DOWN_TIME.mul_f64(scale));

    let began = clock::monotonic();
    cluster.launch()?;
    let topic = &killed.topic;
    while let Err(error) = tasks::block_on(&ring, Box::pin(probe(&ring, &connector, topic))) {
        cluster.check_running()?;
        site.check_interrupted()?;
        if since(began) > READY_TIMEOUT {
            bail!("no record is accepted after the restart: {error}");
        }
        sleep(RETRY_BACKOFF);
    }
    let ready_seconds = since(began).as_secs_f64();

    let verified = verify(&cluster, &killed);
    cluster.check_running()?;
    verified?;
    let bytes = (filled.counts.acked_bytes + killed.outcome.counts.acked_bytes) as f64;
    let gibibytes = bytes / GIB as f64;
    let reason = if bytes < wanted_bytes {
        "time or disk space"
    } else {
        "--scale"
    };
    let caveat = format!("{reason} allowed only {gibibytes:.1} GiB of records");
    Ok(Measured {
        values: vec![ready_seconds],
        limit: None,
        conditions: format!(
            "SIGKILL under load with {gibibytes:.1} GiB in {} partitions; from the restart until a \
             record is written and read; no log lost its end, and the last {} acknowledged records \
             were read back",
            grouped(partitions as f64),
            grouped(killed.outcome.delivery.acked as f64)
        ),
        caveats: Vec::from_iter((bytes < FILL_BYTES as f64).then_some(caveat)),
        searches: Vec::new(),
    })
}

async fn create(ring: &Ring, connector: &Connector, partitions: u64) -> Result<()> {
    let new = NewTopics {
        names: vec![TOPIC.to_owned()],
        partitions: i32::try_from(partitions)?,
        replication_factor: 1,
        configs: [].into(),
    };
    let mut connection = connector.open_any(ring).await?;
    cluster::create(&mut connection, &new).await?;
    cluster::find(&mut connection, &new.names, true).await?;
    Ok(())
}

fn fill(cluster: &mut Cluster<'_>, workload: &Workload, bytes: f64) -> Result<Outcome> {
    let bytes = bytes.min(cluster.site.usable_bytes() as f64 * FILL_SHARE);
    let records = to_whole((bytes / f64::from(workload.message_size)).ceil());
    let workload = Workload {
        records: Some(records.max(1)),
        ..workload.clone()
    };
    load::run(cluster, &workload, Some(clock::monotonic() + FILL_TIME_MAX))
}

fn kill_under_load(cluster: &mut Cluster<'_>, workload: &Workload, scale: f64) -> Result<Killed> {
    let site = cluster.site;
    let options = RunOptions {
        give_up: Duration::ZERO,
        ..cluster.options()
    };
    let (setup, target, _) = setup::prepare(workload, &options)?;
    let (run, topic, starts) = (setup.run, setup.topics[0].clone(), setup.ends[0].clone());
    let kill_at = clock::monotonic() + LOAD_TIME.mul_f64(scale.max(0.25));
    let mut running = Err(anyhow!("the load ended before the broker was killed"));
    let kill_when_due = || {
        let is_due = clock::monotonic() >= kill_at || load::must_stop(site);
        if is_due {
            running = cluster.check_running();
            cluster.kill();
        }
        is_due
    };
    let outcome = load::watched(kill_when_due, |stop| {
        runner::run(setup, target, &options, &mut Live::silent(), stop)
    });
    site.check_interrupted()?;
    cluster.check_running().and(running)?;
    Ok(Killed {
        run,
        topic,
        starts,
        outcome: outcome?,
    })
}

/// Writes one record to partition 0 and reads it.
async fn probe(ring: &Ring, connector: &Connector, topic: &Topic) -> Result<()> {
    let mut connection = connector.open_any(ring).await?;
    let offset = write_record(&mut connection, topic).await?;
    let request = FetchRequest {
        max_wait_ms: REQUEST_TIMEOUT_MS / 2,
        min_bytes: 1,
        session_epoch: -1,
        topics: vec![FetchTopic {
            topic: topic.name.clone(),
            topic_id: topic.id,
            partitions: vec![FetchPartition {
                fetch_offset: offset,
                partition_max_bytes: 1 << 20,
                ..FetchPartition::default()
            }],
        }],
        ..FetchRequest::default()
    };
    let topics = connection.call(&request).await?.responses;
    let read = topics.iter().flat_map(|topic| &topic.partitions).next();
    let read = read.context("the Fetch response is empty")?;
    ResponseError::check(read.error_code)?;
    let records = read.records.as_ref().filter(|records| !records.is_empty());
    records.context("the record was written, but cannot be read")?;
    Ok(())
}

/// Returns the record's offset.
async fn write_record(connection: &mut Connection, topic: &Topic) -> Result<i64> {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(clock::now_ms(), None, Some(b"ready"), &[]);
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: REQUEST_TIMEOUT_MS,
        topic_data: vec![TopicProduceData {
            name: topic.name.clone(),
            topic_id: topic.id,
            partition_data: vec![PartitionProduceData {
                index: 0,
                records: Some(batch.build()),
            }],
        }],
    };
    let topics = connection.call(&request).await?.responses;
    let mut partitions = topics.iter().flat_map(|topic| &topic.partition_responses);
    let written = partitions.next().context("the Produce response is empty")?;
    ResponseError::check(written.error_code)?;
    Ok(written.base_offset)
}

/// Checks that each log still reaches the end of the fill, and reads back the killed load.
fn verify(cluster: &Cluster<'_>, killed: &Killed) -> Result<()> {
    let options = cluster.options();
    let reading = Workload {
        producers_per_topic: 0,
        subscriptions_per_topic: 1,
        ..killed.outcome.workload.clone()
    };
    let (mut setup, target, _) = setup::prepare(&reading, &options)?;
    let ends = killed.starts.iter().zip(&setup.ends[0]);
    let lost: i64 = ends.map(|(before, after)| (before - after).max(0)).sum();
    if lost > 0 {
        bail!("{lost} records were acknowledged and lost");
    }
    setup.run = killed.run;
    setup.starts[0].clone_from(&killed.starts);
    let (site, expected) = (cluster.site, killed.outcome.produced.clone());
    let mut live = Live::silent();
    let read = runner::run_expecting(
        setup,
        target,
        &options,
        &mut live,
        site.interrupted,
        expected,
    );
    site.check_interrupted()?;
    load::check(&read?)
}
