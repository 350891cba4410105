//! The text format of Prometheus. Pure.

use std::collections::BTreeMap;
use std::fmt::{Display, Write as _};
use std::ops::Range;
use std::time::Duration;

use console::Names;
use hdrhistogram::Histogram;

/// The value of every label of the series that aggregates those beyond the series limit.
const OTHERS: &str = "(others)";

/// The labels that describe only the node. Any other may name a topic, a group, a user or a client, so a series that has
/// one is left out if names are hidden. TLS shows the subjects of certificates to everyone.
const PUBLIC_LABELS: [&str; 21] = [
    "activity",
    "address",
    "cause",
    "clientid",
    "current_state",
    "directory",
    "durability",
    "error",
    "id",
    "io",
    "kind",
    "listener",
    "purpose",
    "quantile",
    "request",
    "role",
    "shard",
    "store",
    "subject",
    "use",
    "version",
];

/// The bounds of buckets are these powers of two, in microseconds: the shards' histograms have bounds there.
const BUCKETS: Range<u32> = 6..26;

pub(super) type Labels<'a> = &'a [(&'a str, &'a dyn Display)];

#[derive(Debug)]
pub(super) struct Exposition {
    pub(super) text: String,
    pub(super) series_max: usize,
    pub(super) names: Names,
}

/// The series of one metric. Values with the same labels add up.
#[derive(Debug)]
pub(super) struct Family {
    values: BTreeMap<String, f64>,
    series_max: usize,
    names: Names,
}

impl Family {
    pub(super) fn add(&mut self, labels: Labels<'_>, value: f64) {
        if self.names == Names::Hidden
            && !labels.iter().all(|label| PUBLIC_LABELS.contains(&label.0))
        {
            return;
        }
        let mut key = label_text(labels.iter().copied());
        if self.values.len() >= self.series_max && !self.values.contains_key(&key) {
            key = label_text(labels.iter().map(|label| (label.0, OTHERS)));
        }
        *self.values.entry(key).or_default() += value;
    }
}

pub(super) fn label_text<'a>(labels: impl Iterator<Item = (&'a str, impl Display)>) -> String {
    let mut text = String::new();
    for (name, value) in labels {
        let mut value = value.to_string();
        if value.contains(['\\', '"', '\n']) {
            value = value
                .replace('\\', "\\\\")
                .replace('"', "\\\"")
                .replace('\n', "\\n");
        }
        text.extend([
            if text.is_empty() { "{" } else { "," },
            name,
            "=\"",
            &value,
            "\"",
        ]);
    }
    if !text.is_empty() {
        text.push('}');
    }
    text
}

impl Exposition {
    /// Writes a metric with labels. `names` lists its aliases, separated by spaces.
    pub(super) fn many(&mut self, names: &str, help: &str, fill: impl FnOnce(&mut Family)) {
        let mut family = Family {
            values: BTreeMap::new(),
            series_max: self.series_max,
            names: self.names,
        };
        fill(&mut family);
        for name in names.split(' ').filter(|_| !family.values.is_empty()) {
            // Names derived from JMX follow the naming rules of no Prometheus type.
            let kind = if name.ends_with("_total") {
                "counter"
            } else if name.starts_with("kafka_") {
                "untyped"
            } else {
                "gauge"
            };
            self.head(name, help, kind);
            for (labels, value) in &family.values {
                self.line(name, labels, *value);
            }
        }
    }

    pub(super) fn one(&mut self, names: &str, help: &str, value: f64) {
        self.many(names, help, |family| family.add(&[], value));
    }

    /// Writes the series of a histogram, in seconds.
    pub(super) fn histogram(
        &mut self,
        name: &str,
        labels: &[(&str, &str)],
        micros: &Histogram<u64>,
        sum: Duration,
    ) {
        let buckets = BUCKETS.map(|exponent| {
            (
                (f64::from(1 << exponent) / 1e6).to_string(),
                micros.count_between(0, (1 << exponent) - 1),
            )
        });
        for (bound, count) in buckets.chain([("+Inf".into(), micros.len())]) {
            let labels = label_text(labels.iter().copied().chain([("le", &*bound)]));
            self.line(&format!("{name}_bucket"), &labels, count as f64);
        }
        let labels = label_text(labels.iter().copied());
        self.line(&format!("{name}_sum"), &labels, sum.as_secs_f64());
        self.line(&format!("{name}_count"), &labels, micros.len() as f64);
    }

    // Writing to a String cannot fail.
    pub(super) fn head(&mut self, name: &str, help: &str, kind: &str) {
        let _ = writeln!(self.text, "# HELP {name} {help}\n# TYPE {name} {kind}");
    }

    pub(super) fn line(&mut self, name: &str, labels: &str, value: f64) {
        let _ = writeln!(self.text, "{name}{labels} {value}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_escaped_and_series_beyond_the_limit_are_summed() {
        let mut out = Exposition {
            text: String::new(),
            series_max: 1,
            names: Names::Shown,
        };
        out.many("m", "Help.", |family| {
            ["a\"\n\\", "b", "c", "a\"\n\\"]
                .iter()
                .for_each(|name| family.add(&[("g", name)], 1.0))
        });
        assert_eq!(
            out.text.lines().skip(2).collect::<Vec<_>>(),
            [r#"m{g="(others)"} 2"#, r#"m{g="a\"\n\\"} 2"#]
        );
    }
}
