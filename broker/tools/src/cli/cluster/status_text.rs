//! The output of `millrace cluster status`, as tables or as JSON lines. Pure.

use admin::text::{join, size};
use operations::health::{
    BrokerReport, Controller, Move, Obstacle, PartitionReport, Problem, Report, Throttle,
    TopicReport,
};

use crate::cli::row::{Row, table};

/// The most rows in a table of topics, partitions, moves or throttles. JSON has all.
const LISTED_MAX: usize = 20;

pub(super) fn report_text(report: &Report, json: bool) -> String {
    let partitions_per_topic = if json {
        usize::MAX
    } else {
        (LISTED_MAX / report.topics.len().max(1)).max(1)
    };
    let partitions = report.topics.iter().flat_map(|topic| {
        let worst = topic.partitions.iter().take(partitions_per_topic);
        worst.map(|partition| partition_row(topic, partition))
    });
    let unhealthy_count = report
        .topics
        .iter()
        .map(|topic| topic.partitions.len())
        .sum();
    let summary = [summary_row(report)];
    let problems = Vec::from_iter(report.problems.iter().map(problem_row));
    let brokers = Vec::from_iter(report.brokers.iter().map(|broker| broker_row(broker, json)));
    let controllers = Vec::from_iter(report.controllers.iter().map(controller_row));
    let topics = Vec::from_iter(report.topics.iter().map(topic_row));
    let partitions = Vec::from_iter(partitions);
    let moves = Vec::from_iter(report.moves.iter().map(|moving| move_row(moving, json)));
    let throttles = Vec::from_iter(
        report
            .throttles
            .iter()
            .map(|throttle| throttle_row(throttle, json)),
    );
    if json {
        let groups = [
            &summary[..],
            &brokers,
            &controllers,
            &partitions,
            &problems,
            &topics,
            &moves,
            &throttles,
        ];
        return groups
            .into_iter()
            .flatten()
            .map(|row| row.render(true))
            .collect();
    }
    let tables = [
        table(&summary),
        abridged(&problems, problems.len()),
        table(&brokers),
        table(&controllers),
        abridged(&topics, topics.len()),
        abridged(&partitions, unhealthy_count),
        abridged(&moves, moves.len()),
        abridged(&throttles, throttles.len()),
    ];
    join(tables.iter().filter(|text| !text.is_empty()), "\n")
}

/// The first of `rows`, and how many of `total` are left out.
fn abridged(rows: &[Row], total: usize) -> String {
    let listed = &rows[..rows.len().min(LISTED_MAX)];
    match total - listed.len() {
        0 => table(listed),
        more => format!("{}and {more} more\n", table(listed)),
    }
}

pub(super) fn stop_text(id: i32, may_stop: bool, obstacles: &[Obstacle], json: bool) -> String {
    let obstacle_row = |obstacle: &Obstacle| {
        Row::new("obstacle")
            .with("message", obstacle.message.as_str())
            .with("unavoidable", obstacle.is_unavoidable)
    };
    let rows = Vec::from_iter(obstacles.iter().map(obstacle_row));
    if json {
        let answer = Row::new("node").with("id", id).with("can_stop", may_stop);
        return [answer]
            .iter()
            .chain(&rows)
            .map(|row| row.render(true))
            .collect();
    }
    if obstacles.is_empty() {
        return format!("node {id} may be stopped\n");
    }
    let answer = if may_stop {
        "may be stopped, with an unavoidable outage"
    } else if obstacles.iter().all(|obstacle| obstacle.is_unavoidable) {
        "cannot be stopped without an outage, and waiting does not help; --ignore-unavoidable accepts that"
    } else {
        "must not be stopped now"
    };
    format!("node {id} {answer}\n\n{}", table(&rows))
}

fn summary_row(report: &Report) -> Row {
    let counts = report.counts;
    Row::new("cluster")
        .with("id", report.cluster_id.as_str())
        .with("healthy", report.is_healthy)
        .with("partitions", counts.partitions)
        .with("leaderless", counts.offline)
        .with("under_replicated", counts.under_replicated)
        .with("moving", counts.moving)
        .with("under_min_isr", counts.under_min_isr)
        .with("stale", report.is_stale)
}

fn problem_row(problem: &Problem) -> Row {
    Row::new("problem")
        .with("name", problem.kind.name())
        .with("severity", problem.severity.name())
        .with("message", problem.message.as_str())
}

fn broker_row(report: &BrokerReport, json: bool) -> Row {
    let row = Row::new("broker")
        .with("id", report.id)
        .with("address", report.broker.address.clone())
        .with("rack", report.broker.rack.clone())
        .with("state", report.broker.state.name())
        .with("leads", report.leads)
        .with("replicas", report.replicas);
    let disk = report.disk.as_ref();
    let row = if json {
        row.with("disk_total_bytes", disk.map(|disk| disk.total_bytes))
            .with("disk_free_bytes", disk.map(|disk| disk.free_bytes))
    } else {
        row.with(
            "disk_used",
            disk.map(|disk| format!("{}%", disk.used_percent())),
        )
        .with("disk_free", disk.map(|disk| size(disk.free_bytes)))
    };
    row.with("version", report.version.clone())
        .with("io_driver", report.io_driver.clone())
        .with("maintenance", report.is_in_maintenance)
}

fn controller_row(controller: &Controller) -> Row {
    Row::new("controller")
        .with("id", controller.id)
        .with("state", controller.state.name())
        .with("lag", controller.lag)
        .with("silent_ms", controller.silent_ms)
        .with("directory_id", controller.directory_id.as_str())
}

fn topic_row(topic: &TopicReport) -> Row {
    Row::new("topic")
        .with("name", topic.name.as_str())
        .with("partitions", topic.counts.partitions)
        .with("leaderless", topic.counts.offline)
        .with("under_min_isr", topic.counts.under_min_isr)
        .with("under_replicated", topic.counts.under_replicated)
        .with("min_isr", topic.min_isr)
}

fn partition_row(topic: &TopicReport, partition: &PartitionReport) -> Row {
    Row::new("partition")
        .with("name", format!("{}-{}", topic.name, partition.index))
        .with("leader", partition.leader)
        .with("replicas", join(&partition.replicas, ","))
        .with("in_sync", join(&partition.isr, ","))
        .with("state", partition.condition.name())
}

fn move_row(moving: &Move, json: bool) -> Row {
    let row = Row::new("move")
        .with("name", format!("{}-{}", moving.topic, moving.index))
        .with("adding", join(&moving.adding, ","))
        .with("removing", join(&moving.removing, ","));
    if json {
        row.with("bytes_left", moving.bytes_left)
    } else {
        row.with("left", moving.bytes_left.map(size))
    }
}

fn throttle_row(throttle: &Throttle, json: bool) -> Row {
    /// A list of throttled replicas can have thousands of entries.
    const VALUE_BYTES_MAX: usize = 40;
    let mut value = throttle.value.clone();
    if !json && value.len() > VALUE_BYTES_MAX {
        value.replace_range(value.floor_char_boundary(VALUE_BYTES_MAX).., "...");
    }
    Row::new("throttle")
        .with("resource_type", throttle.resource_type)
        .with("resource", throttle.resource.as_str())
        .with("config", throttle.config.as_str())
        .with("value", value)
}
