//! Presents a scaling run as a table, a bar chart and notes. The HTML page has the same words. Pure.

use std::collections::BTreeSet;

use super::results::{Results, Row, Sample};
use crate::local::figures::{grouped, paragraph, table};
use crate::local::layout::counted;
use crate::workload::units::to_whole;

const BAR_CELLS: f64 = 40.0;
/// The two lines of each column's heading.
pub(super) const HEADINGS: [[&str; 2]; 11] = [
    ["", "shards"],
    ["", "records/s"],
    ["", "MB/s"],
    ["disk", "MB/s"],
    ["CPU µs", "/record"],
    ["p99", "ms"],
    ["", "speed-up"],
    ["", "efficiency"],
    ["shards", "busy"],
    ["generator", "busy"],
    ["", "limits"],
];

pub(super) fn of(results: &Results) -> String {
    let heading = |line: usize| HEADINGS.map(|lines| lines[line].to_owned()).to_vec();
    let mut rows = vec![heading(0), heading(1)];
    rows.extend(results.rows.iter().map(cells));
    let mut text = format!("\n{}", paragraph("", &conditions(results)));
    text += &paragraph("", &results.machine.to_line());
    text += &format!("\n{}\n{}\n", table(&rows, 0), chart(results));
    text.extend(notes(results).iter().map(|note| paragraph("* ", note)));
    text.extend(failures(results).map(|failure| failure + "\n"));
    text
}

pub(super) fn conditions(results: &Results) -> String {
    let workload = &results.workload;
    let setting = |name, default| {
        let value = workload.producer_config.get(name);
        value.map_or(default, String::as_str)
    };
    let load = if workload.is_closed() {
        "closed loop".to_owned()
    } else {
        format!("{} records/s", grouped(workload.producer_rate))
    };
    let length = match workload.records {
        Some(records) => format!("{} records", grouped(records as f64)),
        None => format!("{:.1} s", workload.duration().as_secs_f64()),
    };
    let brokers = results.rows.first().map_or(0, |row| row.layout.brokers);
    format!(
        "{} on {}: replication factor {}, acks={}, compression {}, PLAINTEXT, {}, {}, {load}, {} of \
         {length} per row",
        workload.name,
        counted(brokers, "broker"),
        results.replicas(),
        setting("acks", "all"),
        setting("compression.type", "none"),
        counted(workload.producers() as usize, "producer"),
        counted(
            (workload.topics() * workload.partitions_per_topic) as usize,
            "partition"
        ),
        counted(results.runs, "run"),
    )
}

pub(super) fn cells(row: &Row) -> Vec<String> {
    let shards = row.layout.shards.to_string();
    let Some(sample) = row.median else {
        return vec![shards, "failed".to_owned()];
    };
    let percent = |share: f64| format!("{:.0} %", share * 100.0);
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let limits: Vec<_> = row.limits.iter().map(|limit| limit.describe().0).collect();
    let threads = row.layout.generator_threads;
    vec![
        shards,
        grouped(sample.records_per_second),
        format!("{:.1}", sample.mb_per_second),
        grouped(sample.disk_mb_per_second),
        format!("{:.3}", sample.cpu_us_per_record),
        format!("{:.1}", sample.p99_ms),
        or_dash(row.speed_up.map(|factor| format!("{factor:.2}"))),
        or_dash(row.efficiency.map(percent)),
        percent(sample.shards_busy),
        format!("{} of {threads}", percent(sample.generator_busy)),
        limits.join(","),
    ]
}

/// Throughput, or CPU per record where the rate is fixed.
fn chart(results: &Results) -> String {
    let is_closed = results.workload.is_closed();
    let figure = |sample: Sample| {
        if is_closed {
            (
                sample.records_per_second,
                grouped(sample.records_per_second),
            )
        } else {
            (
                sample.cpu_us_per_record,
                format!("{:.3}", sample.cpu_us_per_record),
            )
        }
    };
    let values = results.measured().map(|(_, sample)| figure(sample).0);
    let highest = values.fold(0.0, f64::max);
    let title = if is_closed {
        "records/s"
    } else {
        "CPU µs per record"
    };
    let mut chart = format!("shards  {title}\n");
    for (layout, sample) in results.measured() {
        let (value, label) = figure(sample);
        let cells = to_whole((value / highest * BAR_CELLS).round());
        let bar: String = (0..cells).map(|_| '█').collect();
        chart += &format!("{:>6}  {bar} {label}\n", layout.shards);
    }
    chart
}

pub(super) fn notes(results: &Results) -> Vec<String> {
    let reading = if results.workload.is_closed() {
        "Speed-up is records/s divided by that of the first row. Efficiency is the speed-up divided \
         by the growth in shards: at 100 %, twice the shards give twice the records. The p99 of a \
         closed loop is mostly time in queues."
    } else {
        "The rate is fixed, so throughput cannot grow: CPU per record is the figure to compare. \
         --closed measures throughput."
    };
    let columns = "Shards are per broker, and CPU per record is that of all brokers. MB/s counts \
                   values before compression; disk MB/s is what all brokers wrote to the one disk. \
                   Busy is CPU time per shard, or per generator thread.";
    let mut notes = vec![reading.to_owned(), columns.to_owned()];
    let limits: BTreeSet<_> = results.rows.iter().flat_map(|row| &row.limits).collect();
    let limits = limits.into_iter().map(|limit| limit.describe());
    notes.extend(limits.map(|(name, meaning)| format!("{name}: {meaning}")));
    let warnings = results.machine.warnings.iter();
    notes.extend(warnings.map(|warning| format!("Warning: {warning}.")));
    if results.interrupted {
        notes.push("The run was interrupted before its last row.".to_owned());
    }
    notes
}

pub(super) fn failures(results: &Results) -> impl Iterator<Item = String> {
    results.rows.iter().filter_map(|row| {
        let shards = counted(row.layout.shards, "shard");
        Some(format!("FAILED with {shards}: {}", row.error.as_ref()?))
    })
}

#[cfg(test)]
mod tests {
    use super::super::results::tests::example;
    use super::*;

    #[test]
    fn a_closed_loop_is_charted_by_throughput() {
        let text = of(&example("arrivals: closed"));
        let bar = |shards: u32, cells, label| format!("{shards}  {} {label}\n", "█".repeat(cells));
        assert!(text.contains(&bar(4, 40, "1,500")), "{text}");
        assert!(text.contains(&bar(8, 13, "500")), "{text}");
        for expected in ["75 %", "* waiting: ", "FAILED with 1 shard: broker 2"] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
    }

    #[test]
    fn a_fixed_rate_is_charted_by_cpu_and_has_no_speed_up() {
        let results = example("producerRate: 1000");
        assert_eq!(cells(&results.rows[2])[6..8], ["-", "-"]);
        assert!(of(&results).contains("shards  CPU µs per record"));
    }
}
