//! The results of `headline`, beside the published figures. Pure.

use clap::ValueEnum as _;
use serde::Serialize;

use super::published;
use crate::arguments::Step;
use crate::local::figures::{grouped, paragraph, table};
use crate::local::layout::Layout;
use crate::local::site::Machine;

/// The rows of the README's table: the step that measures each, its label and its unit.
const FIGURES: [(Step, &str, Unit); 7] = [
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
#[derive(Debug)]
pub(super) struct Measured {
    /// In the order and the units of the step's rows.
    pub(super) values: Vec<f64>,
    pub(super) conditions: String,
    /// Why the values are not comparable with the published ones.
    pub(super) caveats: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Results {
    machine: Machine,
    published_machine: Option<&'static str>,
    scale: f64,
    pub(super) interrupted: bool,
    figures: Vec<Figure>,
    steps: Vec<StepResult>,
}

#[derive(Debug, Serialize)]
struct Figure {
    step: Step,
    label: &'static str,
    /// `None` if the step failed.
    value: Option<f64>,
    unit: Unit,
    published_millrace: &'static str,
    published_kafka: &'static str,
}

#[derive(Debug, Serialize)]
struct StepResult {
    name: Step,
    #[serde(flatten)]
    layout: Layout,
    conditions: Option<String>,
    caveats: Vec<String>,
    error: Option<String>,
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
        }
    }

    /// Returns the lines that the progress display shows for the step.
    pub(super) fn add(
        &mut self,
        step: Step,
        layout: Layout,
        measured: Result<Measured, String>,
    ) -> Vec<String> {
        let error = measured.as_ref().err().cloned();
        let (values, conditions, caveats) = match measured {
            Ok(measured) => (measured.values, Some(measured.conditions), measured.caveats),
            Err(_) => (Vec::new(), None, Vec::new()),
        };
        let published = published::rows();
        let mut lines = Vec::new();
        let of_step = FIGURES.into_iter().filter(|(owner, ..)| *owner == step);
        for (index, (_, label, unit)) in of_step.enumerate() {
            let row = published.iter().find(|row| row.label == label);
            let row = row.copied().unwrap_or_default();
            let figure = Figure {
                step,
                label,
                value: values.get(index).copied(),
                unit,
                published_millrace: row.millrace,
                published_kafka: row.kafka,
            };
            lines.push(format!("{label}: {}", figure.value_text()));
            self.figures.push(figure);
        }
        self.steps.push(StepResult {
            name: step,
            layout,
            conditions,
            caveats,
            error,
        });
        lines
    }

    pub(super) fn has_failed(&self) -> bool {
        self.steps.iter().any(|step| step.error.is_some())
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
        text
    }

    fn cells(&self, figure: &Figure) -> Vec<String> {
        let mut steps = self.steps.iter();
        let has_caveat = steps.any(|step| step.name == figure.step && !step.caveats.is_empty());
        let mark = if has_caveat { "* " } else { "" };
        vec![
            figure.label.to_owned(),
            format!("{mark}{}", figure.value_text()),
            figure.published_millrace.to_owned(),
            figure.published_kafka.to_owned(),
        ]
    }
}

impl Figure {
    /// The value in the unit of the published one.
    fn value_text(&self) -> String {
        let Some(value) = self.value else {
            return "failed".to_owned();
        };
        match self.unit {
            Unit::Records if self.published_millrace.contains("million") => {
                let millions = value / 1e6;
                let decimals = if millions < 1.0 { 2 } else { 1 };
                format!("{millions:.decimals$} million")
            }
            Unit::Records => grouped(value),
            Unit::Milliseconds if value < 10.0 => format!("{value:.1} ms"),
            Unit::Milliseconds => format!("{} ms", grouped(value)),
            Unit::Seconds if value < 1.0 => format!("{value:.2} s"),
            Unit::Seconds => format!("{value:.1} s"),
            Unit::Kibibytes => format!("{value:.1} KiB"),
        }
    }
}

impl StepResult {
    fn to_text(&self) -> String {
        let name = self.name.to_possible_value();
        let head = format!("{:<14}", name.as_ref().map_or("", |name| name.get_name()));
        if let Some(error) = &self.error {
            return format!("{head}FAILED: {error}\n");
        }
        let conditions = self.conditions.as_deref().unwrap_or_default();
        let mut text = paragraph(&head, &format!("{}; {conditions}", self.layout.to_text()));
        for caveat in &self.caveats {
            text += &paragraph(&format!("{:>14}", "* "), caveat);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rows_of_the_readme_are_exactly_those_that_are_measured() {
        let mut published: Vec<_> = published::rows().iter().map(|row| row.label).collect();
        let mut measured = FIGURES.map(|(_, label, _)| label);
        published.sort_unstable();
        measured.sort_unstable();
        assert_eq!(published, measured);
    }

    #[test]
    fn figures_are_in_the_published_units_and_a_failed_step_is_shown() {
        let layout = Layout::new(1, 1, None, 2);
        let mut results = Results::new(Machine::default(), 1.0);
        let small = Measured {
            values: vec![7_340_000.0, 420_000.0],
            conditions: "100 B".to_owned(),
            caveats: vec!["the generator was busy".to_owned()],
        };
        results.add(Step::Small, layout, Ok(small));
        assert!(!results.has_failed());
        results.add(Step::Recovery, layout, Err("3 records lost".to_owned()));
        assert!(results.has_failed());
        let text = results.to_text();
        for expected in [
            "* 7.3 million",
            "* 0.42 million",
            published::rows()[0].kafka,
            "small         1 broker with 1 shard, 1 generator thread; 100 B",
            "* the generator was busy",
            "recovery      FAILED: 3 records lost",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
    }
}
