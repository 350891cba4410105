//! The groups and transactions that this broker coordinates. Pure.

use admin::lag::Lag;
use coordinator::group::describe::GroupSummary;
use host::process_metrics::ProcessMetric;
use protocol::partition_id::PartitionId;

use super::partition_label;
use crate::metrics::exposition::{Exposition, Labels};
use crate::metrics::series::Scrape;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let mut groups: Vec<_> = scrape
        .shards
        .iter()
        .flat_map(|shard| &shard.groups)
        .collect();
    // Beyond the series limit, the last groups are summed.
    groups.sort_unstable_by_key(|group| (group.members == Some(0), &group.listed.group_id));
    group_counts(scrape, out);
    out.many(
        "kafka_consumergroup_members",
        "Number of members in the group.",
        |family| {
            for group in &groups {
                if let Some(count) = group.members {
                    family.add(&[("consumergroup", &group.listed.group_id)], count as f64);
                }
            }
        },
    );
    let offsets: Vec<_> = groups
        .iter()
        .map(|group| (group.listed.group_id.clone(), group.offsets.clone()))
        .collect();
    let progress: Vec<_> = groups.iter().map(|group| progress(scrape, group)).collect();
    let lags: Vec<_> = groups
        .iter()
        .zip(&progress)
        .map(|(group, progress)| (group.listed.group_id.clone(), progress.lags.clone()))
        .collect();
    let shards = scrape.shards.iter();
    let share_lags: Vec<_> = shards.flat_map(|shard| shard.share_lags.clone()).collect();
    let help = "Committed offset of the group.";
    by_partition(
        scrape,
        out,
        ("consumergroup", "current_offset", help),
        &offsets,
    );
    let help = "Consumer lag: records up to the high watermark, from the committed offset or, if that is lower or missing, from the log start offset.";
    by_partition(scrape, out, ("consumergroup", "lag", help), &lags);
    let help = "Share group lag: records that have not been fully processed.";
    by_partition(scrape, out, ("sharegroup", "lag", help), &share_lags);
    let mut by_group = |name, help, value: fn(&GroupProgress) -> i64| {
        out.many(name, help, |family| {
            for (group, progress) in groups.iter().zip(&progress) {
                if !group.offsets.is_empty() || !group.uncommitted.is_empty() {
                    let labels: Labels<'_> = &[("consumergroup", &group.listed.group_id)];
                    family.add(labels, value(progress) as f64);
                }
            }
        });
    };
    by_group(
        "millrace_consumergroup_missed_records",
        "Records after the group's committed offsets that have been deleted.",
        |progress| progress.missed,
    );
    by_group(
        "millrace_consumergroup_unknown_lag_partitions",
        "Partitions of the group whose leader has not reported its offsets, or whose committed offset is beyond the end. Their lag is missing or too low.",
        |progress| progress.unknown_partitions,
    );
}

#[derive(Default)]
struct GroupProgress {
    /// Sorted by partition.
    lags: Vec<(PartitionId, i64)>,
    missed: i64,
    unknown_partitions: i64,
}

fn progress(scrape: &Scrape<'_>, group: &GroupSummary) -> GroupProgress {
    let committed = group
        .offsets
        .iter()
        .map(|(id, offset)| (*id, Some(*offset)));
    let uncommitted = group.uncommitted.iter().map(|id| (*id, None));
    let mut progress = GroupProgress::default();
    for (id, committed) in committed.chain(uncommitted) {
        let remote = scrape.shards.iter().find_map(|shard| {
            Some(*shard.remote_start_offsets.get(&id)?..*shard.remote_high_watermarks.get(&id)?)
        });
        let local = scrape.logs.get(&id);
        let local = local.map(|log| log.bounds.log_start_offset..log.bounds.high_watermark);
        let leader = scrape.image.partition(id).map(|partition| partition.leader);
        let is_led_here = leader == Some(scrape.settings.node_id) && local.is_some();
        let is_unknown = leader.is_some() && remote.is_none() && !is_led_here;
        let log = remote.or(local);
        let is_beyond_end = log.as_ref().is_some_and(|log| committed > Some(log.end));
        progress.unknown_partitions += i64::from(is_unknown || is_beyond_end);
        if let Some(log) = log {
            let lag = Lag::new(committed, log);
            progress.lags.push((id, lag.records));
            progress.missed = progress.missed.saturating_add(lag.missed);
        }
    }
    progress.lags.sort_unstable();
    progress
}

fn group_counts(scrape: &Scrape<'_>, out: &mut Exposition) {
    for (state, help) in [
        ("", "Number of groups that this broker coordinates."),
        (
            "stable",
            "Number of this broker's groups in the Stable state.",
        ),
        (
            "preparingrebalance",
            "Number of this broker's groups in the PreparingRebalance state.",
        ),
        (
            "completingrebalance",
            "Number of this broker's groups in the CompletingRebalance state.",
        ),
        (
            "empty",
            "Number of this broker's groups in the Empty state.",
        ),
        ("dead", "Number of this broker's groups in the Dead state."),
    ] {
        let count: usize = scrape
            .shards
            .iter()
            .flat_map(|shard| &shard.group_states)
            .filter(|(name, _)| state.is_empty() || name.eq_ignore_ascii_case(state))
            .map(|(_, count)| count)
            .sum();
        out.one(
            &format!("kafka_coordinator_group_groupmetadatamanager_numgroups{state}"),
            help,
            count as f64,
        );
    }
}

fn by_partition(
    scrape: &Scrape<'_>,
    out: &mut Exposition,
    (kind, name, help): (&str, &str, &str),
    groups: &[(String, Vec<(PartitionId, i64)>)],
) {
    let are_many = groups.iter().map(|group| group.1.len()).sum::<usize>() > out.series_max;
    let sum_help = format!("{help} Summed over the partitions of a topic.");
    // The `_sum` metric has no `partition` label.
    for (ending, help, is_summed, labels) in [
        ("", help, are_many, 3),
        ("_sum", sum_help.as_str(), true, 2),
    ] {
        out.many(&format!("kafka_{kind}_{name}{ending}"), help, |family| {
            for (group, values) in groups {
                for run in
                    values.chunk_by(|one, next| is_summed && one.0.topic_id == next.0.topic_id)
                {
                    let PartitionId {
                        topic_id: topic,
                        index,
                    } = run[0].0;
                    let Some(topic) = scrape.image.topic_by_id(topic) else {
                        continue;
                    };
                    let all: Labels<'_> = &[
                        (kind, group),
                        ("topic", &topic.name),
                        ("partition", partition_label(&index, is_summed)),
                    ];
                    family.add(&all[..labels], run.iter().map(|entry| entry.1 as f64).sum());
                }
            }
        });
    }
}

pub(super) fn transactions(scrape: &Scrape<'_>, out: &mut Exposition) {
    for (name, help, value) in [
        (
            "transactional_id_count",
            "Number of transactional ids that this broker coordinates.",
            scrape.sum(|shard| shard.transactional_ids as f64),
        ),
        (
            "partition_load_time_max",
            "Longest time to load a partition of the transaction state topic, in milliseconds.",
            scrape.tally(ProcessMetric::TransactionLoadMicrosMax) / 1e3,
        ),
        (
            "partition_load_time_avg",
            "Mean time to load a partition of the transaction state topic, in milliseconds.",
            scrape.tally(ProcessMetric::TransactionLoadMicros)
                / 1e3
                / scrape.tally(ProcessMetric::TransactionLoads).max(1.0),
        ),
    ] {
        out.one(
            &format!("kafka_server_transaction_coordinator_metrics_{name}"),
            help,
            value,
        );
    }
}
