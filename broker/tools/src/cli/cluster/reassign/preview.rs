//! Shows a plan before it is executed: what it changes on each broker, and what it costs. Shell.

use std::collections::BTreeMap;

use admin::text::{join, size};
use operations::reassign::plan::{Move, Plan, Traffic, traffic};
use operations::sizes::Sizes;
use operations::state::ClusterState;
use planner::BrokerLoad;

use super::printer::{Printer, estimate};
use crate::cli::row::{Cell, Row};

#[derive(Debug)]
pub(in crate::cli) struct Preview<'a> {
    state: &'a ClusterState,
    sizes: &'a Sizes,
    plan: &'a Plan<'a>,
    /// Of the planned reassignments and all that are in progress.
    traffic: BTreeMap<i32, Traffic>,
}

/// The replicas and the preferred leaders of a broker.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    replicas: i64,
    leaders: i64,
}

fn count(brokers: &mut BTreeMap<i32, Counts>, replicas: &[i32], change: i64) {
    for (position, id) in replicas.iter().enumerate() {
        let counts = brokers.entry(*id).or_default();
        counts.replicas += change;
        counts.leaders += if position == 0 { change } else { 0 };
    }
}

fn all_moves<'p, 'a>(plan: &'p Plan<'a>) -> impl Iterator<Item = &'p Move<'a>> {
    let in_progress = plan.running.iter().chain(&plan.unrelated);
    in_progress.chain(&plan.pending)
}

/// The bytes per second of each broker, before and after a plan by traffic.
pub(in crate::cli) fn load_rows(brokers: &[BrokerLoad], json: bool) -> Vec<Row> {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "whole bytes per second are exact enough"
    )]
    let rate = |rate: f64| {
        let bytes = rate.round() as u64;
        if json {
            Cell::from(bytes)
        } else {
            Cell::from(format!("{}/s", size(bytes)))
        }
    };
    let row = |broker: &BrokerLoad| {
        Row::new("traffic")
            .with("id", broker.id)
            .with("written", rate(broker.before.written))
            .with("written_after", rate(broker.after.written))
            .with("sent", rate(broker.before.sent))
            .with("sent_after", rate(broker.after.sent))
    };
    brokers.iter().map(row).collect()
}

impl<'a> Preview<'a> {
    pub(in crate::cli) fn new(
        state: &'a ClusterState,
        sizes: &'a Sizes,
        plan: &'a Plan<'a>,
    ) -> Self {
        Self {
            state,
            sizes,
            plan,
            traffic: traffic(all_moves(plan), sizes),
        }
    }

    /// `elections` is the number of partitions that their preferred leader does not lead now.
    pub(in crate::cli) fn print(&self, printer: &Printer, rate: Option<u64>, elections: usize) {
        printer.table(&self.broker_rows(printer.json));
        if printer.json {
            printer.table(&Vec::from_iter(self.plan.pending.iter().map(|planned| {
                Row::new("move")
                    .with("topic", planned.partition.topic.as_str())
                    .with("partition", planned.partition.index)
                    .with("from", join(&planned.partition.replicas, ","))
                    .with("to", join(&planned.replicas, ","))
                    .with(
                        "partition_bytes",
                        self.sizes.of_partition(planned.partition),
                    )
            })));
        }
        self.print_summary(printer, rate, elections);
    }

    fn broker_rows(&self, json: bool) -> Vec<Row> {
        let mut before = BTreeMap::new();
        for partition in &self.state.partitions {
            count(&mut before, &partition.replicas, 1);
        }
        let mut after = before.clone();
        for planned in all_moves(self.plan) {
            count(&mut after, &planned.partition.replicas, -1);
            count(&mut after, &planned.replicas, 1);
        }
        let bytes = |bytes: u64| {
            if json {
                Cell::from(bytes)
            } else {
                Cell::from(size(bytes))
            }
        };
        let (leaders, leaders_after) = if json {
            ("leaders", "leaders_after")
        } else {
            ("preferred_leaders", "preferred_after")
        };
        let row = |id: &i32| {
            let before = before.get(id).copied().unwrap_or_default();
            let after = after.get(id).copied().unwrap_or_default();
            let traffic = self.traffic.get(id).copied().unwrap_or_default();
            let percent = |change: Traffic| {
                let space = self.sizes.space(*id)?;
                let used = space.used.saturating_add(change.received);
                Some(used.saturating_sub(change.freed) / space.total.div_ceil(100))
            };
            Row::new("broker")
                .with("id", *id)
                .with("rack", self.state.rack_of(*id))
                .with("replicas", before.replicas)
                .with("replicas_after", after.replicas)
                .with(leaders, before.leaders)
                .with(leaders_after, after.leaders)
                .with("bytes_in", bytes(traffic.received))
                .with("bytes_out", bytes(traffic.freed))
                .with("disk_percent", percent(Traffic::default()))
                .with("disk_percent_after", percent(traffic))
        };
        self.state.brokers.keys().map(row).collect()
    }

    fn print_summary(&self, printer: &Printer, rate: Option<u64>, elections: usize) {
        let pending = &self.plan.pending;
        let in_progress = self.plan.running.len() + self.plan.unrelated.len();
        let reorderings = pending.iter().filter(|one| one.is_reordering()).count();
        let brokers = self.traffic.values();
        let new_replicas: usize = brokers.clone().map(|one| one.new_replicas).sum();
        let received = brokers.clone().map(|one| one.received);
        let bytes = received.fold(0, u64::saturating_add);
        let busiest = brokers.map(|one| one.received.max(one.sent)).max();
        let seconds = rate.map(|rate| busiest.unwrap_or(0) / rate);
        let row = Row::new("plan")
            .with("reassignments", pending.len())
            .with("reorderings", reorderings)
            .with("in_progress", in_progress)
            .with("new_replicas", new_replicas)
            .with("bytes", bytes)
            .with("seconds", seconds)
            .with("elections", elections);
        let mut lines = Vec::new();
        if in_progress > 0 {
            lines.push(format!(
                "{in_progress} reassignments are in progress; the plan assumes that they complete"
            ));
        }
        lines.push(format!(
            "{} reassignments to start, of which {reorderings} only change the preferred leader",
            pending.len()
        ));
        if new_replicas > 0 {
            let pace = rate.map_or_else(
                || String::from("without a throttle"),
                |rate| format!("at {}/s for each broker", size(rate)),
            );
            lines.push(format!(
                "{} to copy to {new_replicas} new replicas {pace}{}",
                size(bytes),
                estimate(seconds)
            ));
        }
        if elections > 0 {
            lines.push(format!("{elections} preferred leaders to elect"));
        }
        printer.line(&row, &lines.join("\n"));
    }
}
