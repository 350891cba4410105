//! Formats the configuration as text or JSON, and the settings table as Markdown. Pure.

use std::fmt::Write as _;

use config::layers::{Layers, Source};
use config::problem::Notice;
use config::setting::Setting;
use config::{Settings, exposure, table};

use super::json;

/// Formats `name = value` lines with the source of each value, followed by the notices.
pub(crate) fn text(layers: &Layers, notices: &[Notice], all: bool) -> String {
    let rows: Vec<(&str, String, String)> = table::broker()
        .filter(|setting| all || layers.is_given(setting.name))
        .map(|setting| {
            (
                setting.name,
                value(setting, layers),
                describe_origin(setting, layers),
            )
        })
        .collect();
    let width = rows
        .iter()
        .map(|(name, value, _)| name.len() + value.len() + 3)
        .max();
    let width = width.unwrap_or_default().min(60);
    let mut text = String::new();
    // Writing to a String cannot fail, here and below.
    for (name, value, origin_text) in &rows {
        let pair = format!("{name} = {value}");
        let _ = writeln!(text, "{pair:<width$}  # {origin_text}");
    }
    let others = table::broker().count() - rows.len();
    if others > 0 {
        let _ = writeln!(
            text,
            "# {others} settings are at their defaults (--all lists them)"
        );
    }
    for notice in notices {
        let _ = writeln!(text, "# {notice}");
    }
    text
}

/// The ports that a node would open, as comment lines.
pub(crate) fn ports(settings: &Settings) -> String {
    let mut text = String::new();
    for port in exposure::ports(settings, exposure::http_url(settings).as_deref()) {
        let _ = writeln!(text, "# port {port}");
    }
    text
}

fn value(setting: &Setting, layers: &Layers) -> String {
    match layers.value_of(setting.name) {
        Some(_) if setting.is_sensitive() => "(hidden)".to_owned(),
        Some(value) => value.text.to_owned(),
        None => String::new(),
    }
}

fn describe_origin(setting: &Setting, layers: &Layers) -> String {
    let origin = layers.value_of(setting.name).and_then(|value| value.origin);
    origin.map_or_else(|| "default".to_owned(), ToString::to_string)
}

/// Formats the settings as a JSON array, one object per line.
pub(crate) fn json(layers: &Layers) -> String {
    let rows = table::broker().map(|setting| {
        let current = layers.value_of(setting.name);
        let source = current
            .as_ref()
            .map_or(Source::Default, |value| value.source);
        let shown = current
            .as_ref()
            .filter(|_| !setting.is_sensitive())
            .map(|value| value.text);
        let origin_text = current
            .as_ref()
            .and_then(|value| value.origin)
            .map(ToString::to_string);
        let fields = [
            ("name", Some(setting.name)),
            ("value", shown),
            ("source", Some(source_name(source))),
            ("place", origin_text.as_deref()),
            ("type", Some(setting.kind.name())),
            ("update", Some(setting.update.name())),
            ("treatment", Some(setting.treatment.name())),
        ];
        json::object(fields)
    });
    format!("[\n{}\n]\n", rows.collect::<Vec<_>>().join(",\n"))
}

fn source_name(source: Source) -> &'static str {
    match source {
        Source::DynamicTopic => "DYNAMIC_TOPIC_CONFIG",
        Source::DynamicBroker => "DYNAMIC_BROKER_CONFIG",
        Source::DynamicCluster => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        Source::StaticBroker => "STATIC_BROKER_CONFIG",
        Source::Default => "DEFAULT_CONFIG",
        Source::DynamicClientMetrics => "DYNAMIC_CLIENT_METRICS_CONFIG",
        Source::DynamicGroup => "DYNAMIC_GROUP_CONFIG",
    }
}

/// The table of settings in Markdown.
pub(crate) fn documentation() -> String {
    let mut text = String::new();
    section(&mut text, "Broker settings", table::broker());
    section(&mut text, "Topic settings", table::topic());
    section(&mut text, "Group settings", table::group());
    section(
        &mut text,
        "Client metrics settings",
        table::client_metrics(),
    );
    text
}

fn section(text: &mut String, title: &str, rows: impl Iterator<Item = &'static Setting>) {
    let _ = writeln!(
        text,
        "# {title}\n\n| name | type | default | change | here | meaning |"
    );
    text.push_str("|---|---|---|---|---|---|\n");
    for setting in rows {
        let default = setting.default.unwrap_or("null").replace('|', "\\|");
        let here = match setting.treatment.reason() {
            Some(reason) => format!("{}: {reason}", setting.treatment.name()),
            None => setting.treatment.name().to_owned(),
        };
        let name = setting.name;
        let update = setting.update.name();
        let doc = setting.doc;
        let expected = setting.expectation();
        let _ = writeln!(
            text,
            "| `{name}` | {expected} | {default} | {update} | {here} | {doc} |"
        );
    }
    text.push('\n');
}

#[cfg(test)]
mod tests {
    use config::layers::{Given, Layer};
    use config::problem::Origin;

    use super::*;

    fn layers(values: &[(&str, &str)]) -> Layers {
        let mut layers = Layers::default();
        for (name, text) in values {
            let (layer, origin) = (Layer::CommandLine, Origin::CommandLine("--override"));
            layers.add(
                name,
                Given {
                    layer,
                    text: (*text).to_owned(),
                    origin,
                },
            );
        }
        layers
    }

    #[test]
    fn values_are_shown_with_their_origin_and_passwords_are_hidden() {
        let layers = layers(&[("num.partitions", "3"), ("ssl.key.password", "hunter2")]);
        let shown = text(&layers, &[], false);
        assert!(
            shown.starts_with("num.partitions = 3           # command line --override\n"),
            "{shown}"
        );
        assert!(shown.contains("ssl.key.password = (hidden)"), "{shown}");
        for all in [text(&layers, &[], true), json(&layers)] {
            assert!(!all.contains("hunter2"));
            assert!(all.lines().count() >= table::broker().count());
        }
    }

    #[test]
    fn json_has_one_row_per_setting() {
        let row = "{\"name\":\"num.partitions\",\"value\":\"3\",\"source\":\"STATIC_BROKER_CONFIG\",\
                   \"place\":\"command line --override\",\"type\":\"int\",\"update\":\"read-only\",\
                   \"treatment\":\"honoured\"}";
        assert!(json(&layers(&[("num.partitions", "3")])).contains(row));
    }

    #[test]
    fn the_documentation_has_every_setting() {
        let text = documentation();
        for setting in table::broker().chain(table::topic()) {
            assert!(text.contains(&format!("| `{}` |", setting.name)));
        }
    }
}
