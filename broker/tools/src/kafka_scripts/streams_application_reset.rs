//! `kafka-streams-application-reset`. Shell.

use std::path::PathBuf;

use admin::cluster::error::BrokerError;
use admin::cluster::offsets::Offsets;
use admin::cluster::{ANY, Cluster, TopicPartition};
use admin::text::{join, some_of, time_ms};
use anyhow::{Context as _, Result, ensure};
use clap::{Args, Command};
use host::escape::escaped;
use protocol::error_code::ErrorCode;
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::StreamsGroupDescribeRequest;
use runtime::clock;

use super::offsets_csv::parse_rows;
use super::read_text;
use super::streams_groups::delete_topics;
use super::streams_topology::{fits_longer_id, is_internal_topic_name};
use crate::kafka_scripts::Script;
use crate::text::duration_ms;

#[derive(Args, Debug)]
pub(super) struct StreamsApplicationReset {
    /// The application.id of the Kafka Streams application
    #[arg(long)]
    application_id: String,
    /// Topics whose offsets are reset [default position: the earliest offset]
    #[arg(long, value_delimiter = ',')]
    input_topics: Vec<String>,
    /// Topics whose offsets are set to the end; deprecated
    #[arg(long, value_delimiter = ',')]
    intermediate_topics: Vec<String>,
    /// Delete only these of the application's internal topics
    #[arg(long, value_delimiter = ',')]
    internal_topics: Vec<String>,
    /// Reset the input topics to the start of the log
    #[arg(long = "to-earliest", group = "position")]
    _to_earliest: bool,
    /// Reset the input topics to the end of the log
    #[arg(long, group = "position")]
    to_latest: bool,
    /// Reset the input topics to this offset
    #[arg(long, group = "position")]
    to_offset: Option<i64>,
    /// Add this number, which may be negative, to the committed offsets of the input topics
    #[arg(long, group = "position")]
    shift_by: Option<i64>,
    /// Reset to the first record at or after this time, such as 2026-01-31T12:00:00.000
    #[arg(long, group = "position", value_parser = time_ms)]
    to_datetime: Option<i64>,
    /// Reset to the first record of this past period, such as PT1H30M
    #[arg(long, group = "position", value_parser = duration_ms)]
    by_duration: Option<i64>,
    /// Reset to the offsets in a CSV file of topic, partition and offset
    #[arg(long, group = "position")]
    from_file: Option<PathBuf>,
    /// Remove the members that are still in the group
    #[arg(long)]
    force: bool,
    /// Print the changes without making them
    #[arg(long)]
    dry_run: bool,
}

impl Script for StreamsApplicationReset {
    fn adjust_grammar(grammar: Command) -> Command {
        grammar.mut_arg("command_config", |option| {
            option.visible_alias("config-file")
        })
    }

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        self.ensure_stopped(cluster)?;
        let all_topics = Vec::from_iter(cluster.all_topics()?.into_keys());
        // Checked first, so that an invalid list changes nothing.
        let internal_topics = self.topics_to_delete(cluster, &all_topics)?;
        if self.dry_run {
            outln!(
                "----Dry run displays the actions which will be performed when running Streams Reset Tool----"
            );
        }
        let are_all_found = self.reset_offsets(cluster, &all_topics)?;
        let origin = if self.internal_topics.is_empty() {
            "inferred"
        } else {
            "specified"
        };
        outln!(
            "Deleting {origin} internal topics {}",
            list(&internal_topics)
        );
        if !self.dry_run {
            let failures = delete_topics(cluster, internal_topics);
            for (topic, error) in &failures {
                errln!("ERROR: deleting topic {}: {error}", escaped(topic));
            }
            ensure!(
                failures.is_empty(),
                "Encountered an error deleting one or more topics"
            );
        }
        outln!("Done.");
        ensure!(are_all_found, "some topics were not found");
        Ok(())
    }
}

impl StreamsApplicationReset {
    fn ensure_stopped(&self, cluster: &mut Cluster) -> Result<()> {
        let id = &self.application_id;
        let shown = escaped(id);
        let Some(group) = cluster.group(id)? else {
            return self.ensure_no_active_streams_group(cluster);
        };
        if group.members.is_empty() {
            return Ok(());
        }
        ensure!(
            self.force,
            "Consumer group '{shown}' is still active and has following members: {}. Stop all instances of the \
             application, or remove them from the group with --force.",
            some_of(group.members.iter().map(|member| escaped(&member.id)))
        );
        outln!("Force deleting all active members in the group: {shown}");
        if self.dry_run {
            return Ok(());
        }
        cluster.remove_members(id, &group.members)
    }

    /// Kafka's tool does not see the members of a streams group, and would delete the topics that they use.
    fn ensure_no_active_streams_group(&self, cluster: &mut Cluster) -> Result<()> {
        if !cluster.supports::<StreamsGroupDescribeRequest>(ANY)? {
            return Ok(());
        }
        let members = match cluster.streams_group(&self.application_id, false) {
            Ok(group) => group.members,
            Err(error) => match BrokerError::code_of(&error) {
                Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion) => Vec::new(),
                Some(_) | None => return Err(error),
            },
        };
        ensure!(
            members.is_empty(),
            "Streams group '{}' is still active. Stop all instances of the application.",
            escaped(&self.application_id)
        );
        Ok(())
    }

    fn topics_to_delete(
        &self,
        cluster: &mut Cluster,
        all_topics: &[String],
    ) -> Result<Vec<String>> {
        let is_internal = |topic: &&String| {
            is_internal_topic_name(topic, &self.application_id)
                && !self.input_topics.contains(topic)
                && !self.intermediate_topics.contains(topic)
        };
        let inferred = Vec::from_iter(all_topics.iter().filter(is_internal).cloned());
        if self.internal_topics.is_empty() {
            return self.without_topics_of_others(cluster, inferred);
        }
        ensure!(
            (self.internal_topics.iter()).all(|topic| inferred.contains(topic)),
            "Invalid topic specified in the --internal-topics option. A dry run without it lists the internal topics."
        );
        Ok(self.internal_topics.clone())
    }

    /// Kafka's tool also deletes the topics of `app-v2` when it resets `app`.
    fn without_topics_of_others(
        &self,
        cluster: &mut Cluster,
        mut topics: Vec<String>,
    ) -> Result<Vec<String>> {
        if topics.is_empty() {
            return Ok(topics);
        }
        for group in cluster.groups()? {
            let fits =
                |topic: &mut String| fits_longer_id(topic, &self.application_id, &group.group_id);
            for topic in topics.extract_if(.., fits) {
                errln!(
                    "WARN: topic {} is kept, because it may belong to the application '{}'. To delete it, name it in --internal-topics.",
                    escaped(&topic),
                    escaped(&group.group_id)
                );
            }
        }
        Ok(topics)
    }

    /// Returns whether all topics exist.
    fn reset_offsets(&self, cluster: &mut Cluster, all_topics: &[String]) -> Result<bool> {
        let (inputs, intermediates) = (&self.input_topics, &self.intermediate_topics);
        if inputs.is_empty() && intermediates.is_empty() {
            outln!("No input or intermediate topics specified. Skipping seek.");
            return Ok(true);
        }
        if !intermediates.is_empty() {
            outln!(
                "WARN: `--intermediate-topics` is deprecated and will be removed in a future release"
            );
        }
        if !inputs.is_empty() {
            outln!("Reset-offsets for input topics {}", list(inputs));
        }
        if !intermediates.is_empty() {
            outln!(
                "Seek-to-end for intermediate topics {}",
                list(intermediates)
            );
        }
        let input_partitions = existing(cluster, ("input", "Topic: "), inputs, all_topics)?;
        let labels = ("intermediate", "Topic:");
        let mut skipped = existing(cluster, labels, intermediates, all_topics)?;
        skipped.retain(|(topic, _)| !inputs.contains(topic));
        let group = escaped(&self.application_id);
        let mut plan = Offsets::new();
        if !input_partitions.is_empty() {
            outln!("Following input topics offsets will be reset to (for consumer group {group})");
            plan = self.plan(cluster, &input_partitions)?;
            for ((topic, index), offset) in &plan {
                outln!("Topic: {topic} Partition: {index} Offset: {offset}");
            }
        }
        if !skipped.is_empty() {
            outln!(
                "Following intermediate topics offsets will be reset to end (for consumer group {group})"
            );
            for (topic, _) in &skipped {
                outln!("Topic: {topic}");
            }
            plan.extend(cluster.offsets_at(&skipped, LATEST)?);
        }
        if !plan.is_empty() {
            if !self.dry_run {
                cluster.commit(&self.application_id, None, &plan)?;
            }
            outln!("Done.");
        }
        Ok((inputs.iter().chain(intermediates)).all(|topic| all_topics.contains(topic)))
    }

    fn plan(&self, cluster: &mut Cluster, partitions: &[TopicPartition]) -> Result<Offsets> {
        let starts = cluster.offsets_at(partitions, EARLIEST)?;
        let mut ends = cluster.offsets_at(partitions, LATEST)?;
        let duration_ago = self.by_duration.map(|ms| clock::now_ms() - ms);
        if let Some(time) = self.to_datetime.or(duration_ago) {
            let found = cluster.offsets_at(partitions, time.max(0))?;
            for (topic, index) in partitions.iter().filter(|id| !found.contains_key(*id)) {
                outln!(
                    "Partition {index} from topic {topic} is empty, without a committed record. Falling back to latest known offset."
                );
            }
            ends.extend(found);
            return Ok(ends);
        }
        let Some(wanted) = self.wanted_offsets(cluster, &ends)? else {
            return Ok(if self.to_latest { ends } else { starts });
        };
        for (partition, end) in &mut ends {
            let (topic, index) = partition;
            let missing = || format!("the reset plan has no offset for {topic}-{index}");
            let offset = *wanted.get(partition).with_context(missing)?;
            let start = starts.get(partition).copied().unwrap_or(0);
            if offset >= *end {
                outln!(
                    "New offset ({offset}) is higher than latest offset. Value will be set to {end}"
                );
            } else if offset <= start {
                outln!(
                    "New offset ({offset}) is lower than earliest offset. Value will be set to {start}"
                );
            }
            *end = offset.max(start).min(*end);
        }
        Ok(ends)
    }

    /// The offsets of the options that can name one outside of the log.
    fn wanted_offsets(&self, cluster: &mut Cluster, ends: &Offsets) -> Result<Option<Offsets>> {
        let mut wanted = ends.clone();
        if let Some(offset) = self.to_offset {
            wanted.values_mut().for_each(|value| *value = offset);
        } else if let Some(count) = self.shift_by {
            let committed = cluster.committed(&self.application_id)?;
            for (partition, offset) in &mut wanted {
                *offset = committed
                    .get(partition)
                    .unwrap_or(offset)
                    .saturating_add(count);
            }
        } else if let Some(file) = &self.from_file {
            let text = read_text(file)?;
            wanted.clear();
            for row in parse_rows(&text)? {
                if row.applies_to(&self.application_id) {
                    wanted.insert((row.topic, row.partition), row.offset);
                }
            }
        } else {
            return Ok(None);
        }
        Ok(Some(wanted))
    }
}

/// The partitions of those topics that exist. The others are listed.
fn existing(
    cluster: &mut Cluster,
    (kind, prefix): (&str, &str),
    topics: &[String],
    all_topics: &[String],
) -> Result<Vec<TopicPartition>> {
    let (found, missing): (Vec<_>, Vec<_>) =
        (topics.iter().cloned()).partition(|topic| all_topics.contains(topic));
    if !missing.is_empty() {
        outln!("Following {kind} topics are not found, skipping them");
    }
    for topic in missing {
        outln!("{prefix}{}", escaped(&topic));
    }
    let mut partitions = cluster.expand_partitions(&found)?;
    partitions.sort();
    partitions.dedup();
    Ok(partitions)
}

fn list(topics: &[String]) -> String {
    format!("[{}]", escaped(&join(topics, ", ")))
}
