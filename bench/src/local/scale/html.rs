//! Presents a scaling run as an HTML page with charts. Pure.

use super::results::{Results, Row};
use super::text;
use crate::report::html::whole_page;
use crate::report::svg::{self, Axes, Line, Scale, escaped};

pub(super) fn page(results: &Results) -> String {
    let title = format!("Scaling of {}", results.workload.name);
    let mut body = element("h1", "", &title);
    body += &element("p", " class=\"soft\"", &text::conditions(results));
    body += &element("p", " class=\"soft\"", &results.machine.to_line());
    body.extend(text::failures(results).map(|failure| element("pre", " class=\"bad\"", &failure)));
    body += &format!(
        "<h2>Results</h2><div class=\"card scroll\">{}</div>",
        table(results)
    );
    let notes = text::notes(results);
    let notes: String = notes.iter().map(|note| element("li", "", note)).collect();
    body += &format!("<ul class=\"soft\">{notes}</ul><div class=\"charts\">");
    let charts = charts(results).into_iter().filter(|svg| !svg.is_empty());
    body.extend(charts.map(|svg| format!("<div class=\"card\">{svg}</div>")));
    whole_page(&title, &(body + "</div>"))
}

fn element(name: &str, attributes: &str, text: &str) -> String {
    format!("<{name}{attributes}>{}</{name}>", escaped(text))
}

fn table(results: &Results) -> String {
    let row = |name: &str, cells: &[String]| {
        let cells: String = cells.iter().map(|cell| element(name, "", cell)).collect();
        format!("<tr>{cells}</tr>")
    };
    let head = row("th", &text::HEADINGS.map(|lines| lines.join(" ")));
    let rows = results
        .rows
        .iter()
        .map(|each| row("td", &text::cells(each)));
    format!("<table>{head}{}</table>", rows.collect::<String>())
}

fn charts(results: &Results) -> [String; 4] {
    let line = |name: &str, figure: &dyn Fn(&Row) -> Option<f64>| {
        let point = |row: &Row| Some((row.layout.shards as f64, figure(row)?));
        Line {
            name: name.to_owned(),
            points: results.rows.iter().filter_map(point).collect(),
        }
    };
    let chart = |title, y, lines: &[Line]| {
        let axes = Axes {
            title,
            x: "shards per broker",
            y,
            y_scale: Scale::Linear,
            x_ticks: Some(ticks(results)),
        };
        svg::lines(&axes, lines)
    };
    let rate = |row: &Row| Some(row.median?.records_per_second);
    let throughput = [
        line("measured", &rate),
        line("linear scaling", &|row| Some(rate(row)? / row.efficiency?)),
    ];
    let cpu = line("all brokers", &|row| Some(row.median?.cpu_us_per_record));
    let efficiency = line("efficiency", &|row| Some(row.efficiency? * 100.0));
    let busy = [
        line("shards", &|row| Some(row.median?.shards_busy * 100.0)),
        line("generator", &|row| Some(row.median?.generator_busy * 100.0)),
    ];
    [
        chart("Throughput", "records/s", &throughput),
        chart("CPU per record", "µs", &[cpu]),
        chart("Efficiency", "%", &[efficiency]),
        chart("Busy time", "%", &busy),
    ]
}

fn ticks(results: &Results) -> Vec<(f64, String)> {
    let shards = results.rows.iter().map(|row| row.layout.shards);
    shards
        .map(|count| (count as f64, count.to_string()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::results::tests::example;
    use super::*;

    #[test]
    fn the_page_has_its_charts_and_escapes_text() {
        let closed = page(&example("{name: <script>, arrivals: closed}"));
        assert_eq!(closed.matches("<svg").count(), 4);
        assert!(!closed.contains("<script>") && !closed.contains("<stopped>"));
        let fixed = page(&example("producerRate: 1000"));
        assert_eq!(fixed.matches("<svg").count(), 3);
        assert!(!fixed.contains("linear scaling"));
    }
}
