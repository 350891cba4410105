//! The results of `headline`, beside the published figures. Pure.

use anyhow::Result;
use clap::ValueEnum as _;
use serde::Serialize;

use super::published;
use crate::arguments::Step;
use crate::local::figures::{grouped, paragraph, table};
use crate::local::layout::Layout;
use crate::local::site::Machine;
use crate::report::json::Report;

/// The rows of the published table: the step that measures each, its label and its unit.
const FIGURES: [(Step, &str, Unit); 10] = [
    (
        Step::Capacity,
        "capacity in records per second, p99 of 100 ms",
        Unit::Records,
    ),
    (
        Step::Capacity,
        "records per CPU second at that rate",
        Unit::Records,
    ),
    (
        Step::Capacity,
        "capacity in records per second, p99 of 20 ms",
        Unit::Records,
    ),
    (Step::Small, "small records per CPU second", Unit::Records),
    (Step::Small, "small records per second", Unit::Records),
    (
        Step::Latency,
        "p99 latency at 54,000 records/s",
        Unit::Milliseconds,
    ),
    (
        Step::Recovery,
        "ready after a kill, with 10 GiB of records",
        Unit::Seconds,
    ),
    (
        Step::Connections,
        "memory per idle connection",
        Unit::Kibibytes,
    ),
    (
        Step::Production,
        "production records per CPU second, three brokers",
        Unit::Records,
    ),
    (
        Step::Production,
        "production records per second, three brokers",
        Unit::Records,
    ),
];

#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum Unit {
    Records,
    Milliseconds,
    Seconds,
    Kibibytes,
}

/// What a step has measured.
#[derive(Debug, Default)]
pub(super) struct Measured {
    /// In the order and the units of the step's rows.
    pub(super) values: Vec<f64>,
    pub(super) limit: Option<&'static str>,
    pub(super) conditions: String,
    /// Why the values are not comparable with the published ones.
    pub(super) caveats: Vec<String>,
    pub(super) searches: Vec<SearchReport>,
}

/// One search for the capacity, with the report that the command `search` would give.
#[derive(Debug, Serialize)]
pub(super) struct SearchReport {
    pub(super) p99_ms: u32,
    pub(super) report: Report,
}

#[derive(Debug, Serialize)]
pub(super) struct Results {
    machine: Machine,
    published_machine: Option<&'static str>,
    scale: f64,
    pub(super) interrupted: bool,
    figures: Vec<Figure>,
    steps: Vec<StepResult>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kafka: Option<KafkaResult>,
}

/// The capacity step on Apache Kafka.
#[derive(Debug, Serialize)]
struct KafkaResult {
    version: String,
    #[serde(flatten)]
    step: StepResult,
}

#[derive(Debug, Serialize)]
struct Figure {
    step: Step,
    label: &'static str,
    /// `None` if the step failed.
    value: Option<f64>,
    /// Of Apache Kafka on this machine.
    kafka_value: Option<f64>,
    unit: Unit,
    published_millrace: String,
    published_kafka: String,
}

#[derive(Debug, Serialize)]
struct StepResult {
    name: Step,
    #[serde(flatten)]
    layout: Layout,
    conditions: Option<String>,
    limit: Option<&'static str>,
    caveats: Vec<String>,
    error: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    searches: Vec<SearchReport>,
}

impl Results {
    pub(super) fn new(machine: Machine, scale: f64) -> Self {
        Self {
            machine,
            published_machine: published::machine(),
            scale,
            interrupted: false,
            figures: Vec::new(),
            steps: Vec::new(),
            kafka: None,
        }
    }

    /// Returns the lines that the progress display shows for the step.
    pub(super) fn add(
        &mut self,
        step: Step,
        layout: Layout,
        measured: Result<Measured>,
    ) -> Vec<String> {
        let (result, values) = StepResult::new(step, layout, measured);
        let published = published::rows();
        let mut lines = Vec::new();
        let of_step = FIGURES.into_iter().filter(|(owner, ..)| *owner == step);
        for (index, (_, label, unit)) in of_step.enumerate() {
            let row = published.iter().find(|row| row.label == label);
            let row = row.copied().unwrap_or_default();
            let text_of =
                |value: Option<f64>| value.map_or_else(String::new, |value| unit.text_of(value));
            let figure = Figure {
                step,
                label,
                value: values.get(index).copied(),
                kafka_value: None,
                unit,
                published_millrace: text_of(row.millrace),
                published_kafka: text_of(row.kafka),
            };
            lines.push(format!("{label}: {}", figure.value_text()));
            self.figures.push(figure);
        }
        self.steps.push(result);
        lines
    }

    pub(super) fn add_kafka(
        &mut self,
        version: String,
        layout: Layout,
        measured: Result<Measured>,
    ) {
        let (step, values) = StepResult::new(Step::Capacity, layout, measured);
        let figures = self.figures.iter_mut();
        for (figure, value) in figures
            .filter(|figure| figure.step == step.name)
            .zip(values)
        {
            figure.kafka_value = Some(value);
        }
        self.kafka = Some(KafkaResult { version, step });
    }

    pub(super) fn has_failed(&self) -> bool {
        let of_kafka = self.kafka.iter().map(|kafka| &kafka.step);
        self.steps
            .iter()
            .chain(of_kafka)
            .any(|step| step.error.is_some())
    }

    pub(super) fn to_text(&self) -> String {
        let mut rows = vec![
            ["", "this machine", "published", "published"]
                .map(str::to_owned)
                .to_vec(),
            ["", "Millrace", "Millrace", "Apache Kafka"]
                .map(str::to_owned)
                .to_vec(),
        ];
        if self.kafka.is_some() {
            rows[0].push("this machine".to_owned());
            rows[1].push("Apache Kafka".to_owned());
        }
        rows.extend(self.figures.iter().map(|figure| self.cells(figure)));
        let mut text = format!("\n{}\n", table(&rows, 1));
        text += &paragraph("this machine  ", &self.machine.to_line());
        let published = self.published_machine.unwrap_or("see bench/RESULTS.md");
        let published = format!("{published}. Millrace syncs every record; Apache Kafka does not.");
        text += &paragraph("published     ", &published);
        for warning in &self.machine.warnings {
            text += &paragraph("warning       ", warning);
        }
        if self.scale < 1.0 {
            let warning = format!("--scale {} shortened every step", self.scale);
            text += &paragraph("warning       ", &warning);
        }
        if self.interrupted {
            text += &paragraph("warning       ", "interrupted before the last step ended");
        }
        text += "\nSteps (--only NAME repeats one, --shards N changes the shards):\n";
        text.extend(self.steps.iter().map(StepResult::to_text));
        if let Some(KafkaResult { version, step }) = &self.kafka {
            text += &format!(
                "\nApache Kafka {version}, with a core for each shard:\n{}",
                step.to_text()
            );
        }
        text
    }

    fn cells(&self, figure: &Figure) -> Vec<String> {
        let mut steps = self.steps.iter();
        let has_caveat = steps.any(|step| step.name == figure.step && !step.caveats.is_empty());
        let mark = if has_caveat { "* " } else { "" };
        vec![
            figure.label.to_owned(),
            format!("{mark}{}", figure.value_text()),
            figure.published_millrace.clone(),
            figure.published_kafka.clone(),
            figure.kafka_value.map(grouped).unwrap_or_default(),
        ]
    }
}

impl Figure {
    fn value_text(&self) -> String {
        self.value
            .map_or_else(|| "failed".to_owned(), |value| self.unit.text_of(value))
    }
}

impl Unit {
    fn text_of(self, value: f64) -> String {
        match self {
            Self::Records => grouped(value),
            Self::Milliseconds if value < 10.0 => format!("{value:.1} ms"),
            Self::Milliseconds => format!("{} ms", grouped(value)),
            Self::Seconds if value < 1.0 => format!("{value:.2} s"),
            Self::Seconds => format!("{value:.1} s"),
            Self::Kibibytes => format!("{value:.1} KiB"),
        }
    }
}

impl StepResult {
    /// Also returns the step's values.
    fn new(name: Step, layout: Layout, measured: Result<Measured>) -> (Self, Vec<f64>) {
        let error = measured.as_ref().err().map(ToString::to_string);
        let measured = measured.unwrap_or_default();
        let result = Self {
            name,
            layout,
            conditions: error.is_none().then_some(measured.conditions),
            limit: measured.limit,
            caveats: measured.caveats,
            error,
            searches: measured.searches,
        };
        (result, measured.values)
    }

    fn to_text(&self) -> String {
        let name = self.name.to_possible_value();
        let head = format!("{:<14}", name.as_ref().map_or("", |name| name.get_name()));
        if let Some(error) = &self.error {
            return format!("{head}FAILED: {error}\n");
        }
        let mut conditions = self.conditions.clone().unwrap_or_default();
        conditions.extend(self.limit.map(|limit| format!("; limit: {limit}")));
        let mut text = paragraph(&head, &format!("{}; {conditions}", self.layout.to_text()));
        for caveat in &self.caveats {
            text += &paragraph(&format!("{:>14}", "* "), caveat);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn the_published_rows_are_exactly_those_that_are_measured() {
        let mut published: Vec<_> = published::rows().iter().map(|row| row.label).collect();
        let mut measured = FIGURES.map(|(_, label, _)| label);
        published.sort_unstable();
        measured.sort_unstable();
        assert_eq!(published, measured);
        assert!(published::rows().iter().all(|row| row.millrace.is_some()));
    }

    #[test]
    fn figures_are_in_the_published_units_and_a_failed_step_is_shown() {
        let layout = Layout::new(1, 1, None, 2);
        let mut results = Results::new(Machine::default(), 1.0);
        let small = Measured {
            values: vec![7_340_000.0, 420_000.0],
            limit: Some("disk"),
            conditions: "100 B".to_owned(),
            caveats: vec!["the generator was busy".to_owned()],
            searches: Vec::new(),
        };
        results.add(Step::Small, layout, Ok(small));
        assert!(!results.has_failed());
        results.add(Step::Recovery, layout, Err(anyhow!("3 records lost")));
        assert!(results.has_failed());
        assert!(results.figures[2].published_millrace.ends_with(" s"));
        let text = results.to_text();
        for expected in [
            "* 7,340,000",
            "* 420,000",
            &results.figures[0].published_millrace,
            "small         1 broker with 1 shard, 1 generator thread; 100 B; limit: disk",
            "* the generator was busy",
            "recovery      FAILED: 3 records lost",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
    }
}
