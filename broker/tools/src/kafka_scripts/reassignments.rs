//! `kafka-reassign-partitions`. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use admin::cluster::configs::Kind;
use admin::cluster::error::{check, check_with_message};
use admin::cluster::{ANY, Cluster, TIMEOUT_MS, TopicPartition, by_topic};
use admin::text::join;
use anyhow::{Context as _, Result, bail, ensure};
use clap::{ArgGroup, Args};
use protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterReplicaLogDir, AlterReplicaLogDirTopic,
    AlterReplicaLogDirsRequest, DescribeLogDirsTopic, ReassignablePartition, ReassignableTopic,
};
use serde::{Deserialize, Serialize};

use crate::kafka_scripts::{Script, read_json};

const ANY_DIRECTORY: &str = "any";
const RATES: [&str; 3] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];
const THROTTLED: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct Reassign {
    /// Show the reassignments that are in progress
    #[arg(long, group = "action")]
    list: bool,
    /// Print a plan that spreads the given topics over --broker-list
    #[arg(long, group = "action", requires_all = ["topics_to_move_json_file", "broker_list"])]
    generate: bool,
    /// Start the reassignments of a plan
    #[arg(long, group = "action")]
    execute: bool,
    /// Show which reassignments of a plan are complete, and remove the throttles once all are
    #[arg(long, group = "action")]
    verify: bool,
    /// Stop the reassignments of a plan, and remove the throttles
    #[arg(long, group = "action")]
    cancel: bool,
    /// With --generate, a JSON file that lists the topics
    #[arg(long)]
    topics_to_move_json_file: Option<PathBuf>,
    /// With --generate, the ids of the target brokers, separated by commas
    #[arg(long, value_delimiter = ',')]
    broker_list: Vec<i32>,
    /// With --generate, ignore the brokers' racks
    #[arg(long)]
    disable_rack_aware: bool,
    /// The plan, in the format that --generate prints
    #[arg(long)]
    reassignment_json_file: Option<PathBuf>,
    /// Bytes per second for copying replicas between brokers
    #[arg(long)]
    throttle: Option<i64>,
    /// Bytes per second for copying replicas between the log directories of a broker
    #[arg(long)]
    replica_alter_log_dirs_throttle: Option<i64>,
    /// How long to retry the start of a move between log directories
    #[arg(long, value_name = "MS")]
    timeout: Option<u64>,
    /// Execute even if other reassignments are in progress, or change their throttle
    #[arg(long)]
    additional: bool,
    /// Keep the throttles after --verify or --cancel
    #[arg(long)]
    preserve_throttles: bool,
    /// Reject a reassignment that changes the number of a partition's replicas
    #[arg(long)]
    disallow_replication_factor_change: bool,
}

#[derive(Serialize, Deserialize)]
struct Plan {
    #[serde(default)]
    version: i32,
    partitions: Vec<PartitionPlan>,
}

#[derive(Serialize, Deserialize)]
struct PartitionPlan {
    topic: String,
    partition: i32,
    replicas: Vec<i32>,
    #[serde(default)]
    log_dirs: Vec<String>,
}

#[derive(Deserialize)]
struct Wanted {
    topics: Vec<WantedTopic>,
}

#[derive(Deserialize)]
struct WantedTopic {
    topic: String,
}

impl PartitionPlan {
    fn topic_partition(&self) -> TopicPartition {
        (self.topic.clone(), self.partition)
    }

    fn name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }

    /// The brokers for which the plan names a log directory, with that directory.
    fn directories(&self) -> impl Iterator<Item = (i32, &String)> {
        self.replicas
            .iter()
            .copied()
            .zip(&self.log_dirs)
            .filter(|(_, path)| *path != ANY_DIRECTORY)
    }

    /// The log directory in which a broker currently has the replica.
    fn directory_at(&self, cluster: &mut Cluster, broker: i32) -> Result<Option<String>> {
        let has_replica = |topic: &DescribeLogDirsTopic| {
            topic.name == self.topic
                && topic.partitions.iter().any(|partition| {
                    partition.partition_index == self.partition && !partition.is_future_key
                })
        };
        Ok(cluster
            .log_dirs(broker)?
            .into_iter()
            .find(|dir| dir.topics.iter().any(has_replica))
            .map(|dir| dir.log_dir))
    }

    fn move_to(&self, cluster: &mut Cluster, broker: i32, path: &str) -> Result<()> {
        let topics = vec![AlterReplicaLogDirTopic {
            name: self.topic.clone(),
            partitions: vec![self.partition],
        }];
        let request = AlterReplicaLogDirsRequest {
            dirs: vec![AlterReplicaLogDir {
                path: path.to_owned(),
                topics,
            }],
        };
        cluster.retrying(|cluster| {
            cluster
                .call(broker, &request)?
                .results
                .iter()
                .flat_map(|topic| &topic.partitions)
                .try_for_each(|partition| check(partition.error_code))
        })?;
        outln!(
            "Successfully started moving log directory to {path} for replica {} with broker {broker} ",
            self.name()
        );
        Ok(())
    }
}

impl Script for Reassign {
    const FAILURE: Option<&str> = Some("Error: ");
    const ACCEPTS_CONTROLLERS: bool = true;

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        ensure!(
            self.list || !cluster.uses_controllers,
            "only --list works with --bootstrap-controller"
        );
        cluster.retry_timeout = self
            .timeout
            .map_or(cluster.retry_timeout, Duration::from_millis);
        let moves = cluster.reassignments()?;
        if self.list {
            outln!(
                "{}",
                if moves.is_empty() {
                    "No partition reassignments found."
                } else {
                    "Current partition reassignments:"
                }
            );
            for ((topic, index), ongoing) in moves {
                let lists = [
                    ("replicas", ongoing.replicas),
                    ("adding", ongoing.adding_replicas),
                    ("removing", ongoing.removing_replicas),
                ];
                let lists = lists
                    .iter()
                    .filter(|(_, ids)| !ids.is_empty())
                    .map(|(name, ids)| format!("{name}: {}.", join(ids, ",")));
                outln!("{topic}-{index}: {}", join(lists, " "));
            }
            return Ok(());
        }
        if let Some(file) = self
            .topics_to_move_json_file
            .as_ref()
            .filter(|_| self.generate)
        {
            return self.propose(cluster, read_json(file)?);
        }
        let mut plan = read_json::<Plan>(
            self.reassignment_json_file
                .as_ref()
                .context("name a --reassignment-json-file")?,
        )?
        .partitions;
        plan.sort_by_key(PartitionPlan::topic_partition);
        if self.execute {
            ensure!(
                self.additional || moves.is_empty(),
                "Cannot execute because there is an existing partition assignment. Use --additional to add to it, or to \
                 change its throttle."
            );
            return self.execute_plan(cluster, &plan);
        }
        let is_moving = |partition: &TopicPartition| moves.contains_key(partition);
        let is_complete = if self.cancel {
            self.cancel_moves(cluster, &plan, is_moving)?;
            cancel_directory_moves(cluster, &plan)?;
            true
        } else {
            print_status(cluster, &plan, is_moving)? && moves.is_empty()
        };
        if is_complete && !self.preserve_throttles {
            clear_throttles(cluster, &plan)?;
        }
        Ok(())
    }
}

impl Reassign {
    fn propose(&self, cluster: &mut Cluster, wanted: Wanted) -> Result<()> {
        let topic_partitions = cluster.expand_partitions(
            &wanted
                .topics
                .into_iter()
                .map(|entry| entry.topic)
                .collect::<Vec<_>>(),
        )?;
        let mut plan = print_current(cluster, topic_partitions, "\n")?;
        let known = cluster.brokers()?;
        let broker = |id: i32| {
            let rack = known.get(&id).and_then(|broker| broker.rack.as_deref());
            placement::Broker {
                id,
                rack: rack.filter(|_| !self.disable_rack_aware),
                is_fenced: false,
            }
        };
        let ids = BTreeSet::from_iter(self.broker_list.iter().copied());
        let brokers: Vec<_> = ids.into_iter().map(broker).collect();
        let with_rack = brokers.iter().filter(|broker| broker.rack.is_some());
        ensure!(
            [0, brokers.len()].contains(&with_rack.count()),
            "Not all brokers have rack information. Add --disable-rack-aware to assign replicas without it."
        );
        // Balance each topic separately, because topics differ in load.
        for partitions in plan
            .partitions
            .chunk_by_mut(|one, other| one.topic == other.topic)
        {
            let factors = partitions.iter().map(|partition| partition.replicas.len());
            let assignment =
                placement::assign(&brokers, &Vec::from_iter(factors), fastrand::u64(..));
            let assignment = assignment.context("there are fewer brokers than replicas")?;
            for (partition, replicas) in partitions.iter_mut().zip(assignment) {
                partition.log_dirs = vec![ANY_DIRECTORY.into(); replicas.len()];
                partition.replicas = replicas;
            }
        }
        outln!(
            "Proposed partition reassignment configuration\n{}",
            serde_json::to_string(&plan)?
        );
        Ok(())
    }

    fn execute_plan(&self, cluster: &mut Cluster, plan: &[PartitionPlan]) -> Result<()> {
        check_plan(plan)?;
        let known = cluster.brokers()?;
        if let Some(id) = plan
            .iter()
            .flat_map(|planned| &planned.replicas)
            .find(|id| !known.contains_key(id))
        {
            bail!("Unknown broker id {id}");
        }
        let current = print_current(
            cluster,
            plan.iter().map(PartitionPlan::topic_partition).collect(),
            "\n\n",
        )?;
        outln!("Save this to use as the --reassignment-json-file option during rollback");
        // -1 means no throttle.
        let throttle = self.throttle.filter(|rate| *rate >= 0);
        let directory_throttle = self
            .replica_alter_log_dirs_throttle
            .filter(|rate| *rate >= 0);
        if throttle.or(directory_throttle).is_some() {
            outln!(
                "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle \
                 is removed."
            );
        }
        let rates = RATES.iter().zip([throttle, throttle, directory_throttle]);
        let rates: Vec<_> = rates
            .filter_map(|(name, rate)| Some(((*name).to_owned(), Some(rate?.to_string()))))
            .collect();
        for id in known.keys().filter(|_| !rates.is_empty()) {
            cluster.alter_configs(Kind::Broker, &id.to_string(), rates.clone())?;
        }
        if let Some(rate) = throttle {
            mark_throttled(cluster, &current.partitions, plan)?;
            outln!("The inter-broker throttle limit was set to {rate} B/s");
        }
        if let Some(rate) = directory_throttle {
            outln!("The replica-alter-dir throttle limit was set to {rate} B/s");
        }
        self.submit(cluster, plan.iter())?;
        outln!(
            "Successfully started partition reassignment{} for {}",
            plural(plan),
            join(plan.iter().map(PartitionPlan::name), ",")
        );
        for planned in plan {
            for (broker, path) in planned.directories() {
                planned.move_to(cluster, broker, path)?;
            }
        }
        Ok(())
    }

    fn cancel_moves(
        &self,
        cluster: &mut Cluster,
        plan: &[PartitionPlan],
        is_moving: impl Fn(&TopicPartition) -> bool,
    ) -> Result<()> {
        let moving: Vec<_> = plan
            .iter()
            .filter(|planned| is_moving(&planned.topic_partition()))
            .collect();
        if moving.is_empty() {
            outln!("None of the specified partition reassignments are active.");
            return Ok(());
        }
        self.submit(cluster, moving.iter().copied())?;
        outln!(
            "Successfully cancelled partition reassignment{} for: {}",
            plural(&moving),
            join(moving.iter().map(|planned| planned.name()), ",")
        );
        Ok(())
    }

    fn submit<'a>(
        &self,
        cluster: &mut Cluster,
        plan: impl Iterator<Item = &'a PartitionPlan>,
    ) -> Result<()> {
        let entries = plan.map(|planned| {
            (
                &planned.topic,
                ReassignablePartition {
                    partition_index: planned.partition,
                    replicas: self.execute.then(|| planned.replicas.clone()),
                },
            )
        });
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: TIMEOUT_MS,
            allow_replication_factor_change: !self.disallow_replication_factor_change,
            topics: by_topic(entries, |name, partitions| ReassignableTopic {
                name,
                partitions,
            }),
        };
        let response = cluster.call(ANY, &request)?;
        check_with_message(response.error_code, response.error_message)?;
        let mut failures = Vec::new();
        for topic in response.responses {
            for partition in topic.partitions {
                if let Err(error) =
                    check_with_message(partition.error_code, partition.error_message)
                {
                    failures.push(format!(
                        "{}-{}: {error}",
                        topic.name, partition.partition_index
                    ));
                }
            }
        }
        ensure!(
            failures.is_empty(),
            "these partitions failed; the others were accepted:\n{}",
            failures.join("\n")
        );
        Ok(())
    }
}

/// `plan` is sorted by partition.
fn check_plan(plan: &[PartitionPlan]) -> Result<()> {
    let same_partition = |one: &PartitionPlan, other: &PartitionPlan| {
        one.topic_partition() == other.topic_partition()
    };
    for entries in plan.chunk_by(same_partition) {
        let planned = &entries[0];
        let name = planned.name();
        ensure!(
            entries.len() == 1,
            "Partition reassignment contains duplicate topic partitions: {name}"
        );
        ensure!(
            [0, planned.replicas.len()].contains(&planned.log_dirs.len()),
            "{name} must have as many log_dirs as replicas, or none"
        );
    }
    Ok(())
}

/// Moves the replicas back to the log directories in which they still are.
fn cancel_directory_moves(cluster: &mut Cluster, plan: &[PartitionPlan]) -> Result<()> {
    let mut is_any_active = false;
    for planned in plan {
        for (broker, target) in planned.directories() {
            let current = planned.directory_at(cluster, broker)?;
            if let Some(current) = current.filter(|current| current != target) {
                planned.move_to(cluster, broker, &current)?;
                is_any_active = true;
            }
        }
    }
    if !is_any_active {
        outln!("None of the specified partition moves are active.");
    }
    Ok(())
}

/// Throttles the current replicas as leaders and the new ones as followers. Replicas of other reassignments stay
/// throttled.
fn mark_throttled(
    cluster: &mut Cluster,
    current: &[PartitionPlan],
    plan: &[PartitionPlan],
) -> Result<()> {
    for (topic, moves) in by_topic(
        current.iter().zip(plan).map(|pair| (&pair.0.topic, pair)),
        |topic, moves| (topic, moves),
    ) {
        let configs = cluster.configs(Kind::Topic, &topic)?;
        let mut lists = THROTTLED.map(|name| {
            let before = configs
                .iter()
                .filter(|config| config.name == name)
                .flat_map(|config| &config.value)
                .flat_map(|value| value.split(','));
            before
                .filter(|entry| entry.contains(':'))
                .map(str::to_owned)
                .collect::<BTreeSet<_>>()
        });
        for (from, to) in moves {
            for id in from.replicas.iter().chain(&to.replicas) {
                lists[usize::from(!from.replicas.contains(id))]
                    .insert(format!("{}:{id}", to.partition));
            }
        }
        cluster.alter_configs(
            Kind::Topic,
            &topic,
            THROTTLED
                .map(str::to_owned)
                .into_iter()
                .zip(lists.map(|list| Some(join(list, ",")))),
        )?;
    }
    Ok(())
}

/// The log directory of each replica, by broker and partition. A broker that does not respond is left out.
fn current_directories(cluster: &mut Cluster) -> Result<BTreeMap<(i32, TopicPartition), String>> {
    let mut directories = BTreeMap::new();
    for broker in cluster.brokers()?.into_keys() {
        for dir in cluster.log_dirs(broker).unwrap_or_default() {
            for topic in dir.topics {
                for replica in topic
                    .partitions
                    .iter()
                    .filter(|replica| !replica.is_future_key)
                {
                    let partition = (topic.name.clone(), replica.partition_index);
                    directories.insert((broker, partition), dir.log_dir.clone());
                }
            }
        }
    }
    Ok(directories)
}

fn print_current(
    cluster: &mut Cluster,
    topic_partitions: Vec<TopicPartition>,
    gap: &str,
) -> Result<Plan> {
    let mut plan = Plan {
        version: 1,
        partitions: Vec::new(),
    };
    let directories = current_directories(cluster)?;
    for topic_partition in topic_partitions {
        let replicas = cluster.partition(&topic_partition)?.replica_nodes;
        let directory = |broker: &i32| {
            let found = directories.get(&(*broker, topic_partition.clone()));
            found.map_or(ANY_DIRECTORY, String::as_str).to_owned()
        };
        let log_dirs = replicas.iter().map(directory).collect();
        plan.partitions.push(PartitionPlan {
            topic: topic_partition.0,
            partition: topic_partition.1,
            log_dirs,
            replicas,
        });
    }
    outln!(
        "Current partition replica assignment{gap}{}\n",
        serde_json::to_string(&plan)?
    );
    Ok(plan)
}

/// Prints the status of each reassignment. Returns whether every replica is in its planned log directory.
fn print_status(
    cluster: &mut Cluster,
    plan: &[PartitionPlan],
    is_moving: impl Fn(&TopicPartition) -> bool,
) -> Result<bool> {
    let mut are_all_moved = true;
    cluster.load_topics(plan.iter().map(|planned| planned.topic.as_str()))?;
    outln!("Status of partition reassignment:");
    for planned in plan {
        let name = planned.name();
        let exists = cluster.cached_partition_count(&planned.topic) > 0; // the topic may have been deleted
        let partition = exists.then(|| cluster.partition(&planned.topic_partition()));
        let replicas = partition.transpose()?.unwrap_or_default().replica_nodes;
        if is_moving(&planned.topic_partition()) {
            outln!("Reassignment of partition {name} is still in progress.");
        } else if replicas == planned.replicas {
            outln!("Reassignment of partition {name} is completed.");
        } else {
            outln!(
                "There is no active reassignment of partition {name}, but replica set is {} rather than {}.",
                join(replicas, ","),
                join(&planned.replicas, ",")
            );
        }
    }
    for planned in plan {
        let name = planned.name();
        for (broker, path) in planned.directories() {
            let is_moved = planned.directory_at(cluster, broker)?.as_ref() == Some(path);
            outln!(
                "Reassignment of replica {name}-{broker} {}.",
                if is_moved {
                    "completed successfully"
                } else {
                    "is still in progress"
                }
            );
            are_all_moved &= is_moved;
        }
    }
    if plan
        .iter()
        .all(|planned| planned.directories().next().is_none())
    {
        outln!("");
    }
    Ok(are_all_moved)
}

fn plural<T>(items: &[T]) -> &'static str {
    if items.len() == 1 { "" } else { "s" }
}

fn clear_throttles(cluster: &mut Cluster, plan: &[PartitionPlan]) -> Result<()> {
    let topics = by_topic(
        plan.iter().map(|planned| (&planned.topic, ())),
        |name, _| name,
    );
    for (kind, word, names, settings) in [
        (
            Kind::Broker,
            "broker",
            cluster.names(Kind::Broker)?,
            &RATES[..],
        ),
        (Kind::Topic, "topic", topics, &THROTTLED),
    ] {
        outln!(
            "Clearing {word}-level throttles on {word}{} {}",
            plural(&names),
            names.join(",")
        );
        for name in names {
            cluster.alter_configs(
                kind,
                &name,
                settings.iter().map(|setting| ((*setting).to_owned(), None)),
            )?;
        }
    }
    Ok(())
}
