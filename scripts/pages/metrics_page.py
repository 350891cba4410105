"""Arranges a scrape as deploy/docs/metrics.md, and checks that it has every metric that the source defines."""

import fnmatch
import glob
import re
from collections import defaultdict

import paths
from pages.page_text import page, table

# Clients name the metrics that they push, so the page has no row for this name and this help text.
PUSHED_METRICS = re.compile(r"kafka_client_.*|.*KIP-714.*")
# The sections of the page, by the first word of a metric's name.
METRIC_SECTIONS = {
    "millrace": "Millrace's own",
    "process": "The process",
    "kafka": "Kafka's names",
    "redpanda": "Redpanda's names",
}
HISTOGRAM_SUFFIX = re.compile(r"_(bucket|sum|count)$")
# In Rust source: a comment, a character or a string. Only the string is captured.
RUST_STRING = re.compile(r'''//.*|'(?:\\.|[^'\\])'|"((?:\\.|[^"\\])*)"''')
HELP_TEXT = re.compile(r"[A-Z0-9{].* .*\.")
METRIC_NAME = re.compile(r"\b(?:kafka|millrace|process|redpanda)_[\w{}]+")


def strings_of_metric_definitions() -> set[str]:
    """Returns the string literals of the Rust files that write metrics, without their tests."""
    sources = [
        file.read_text().partition("#[cfg(test)]\nmod tests {")[0] for file in (paths.ROOT / "broker").rglob("*.rs")
    ]
    return {text for source in sources if "&mut Exposition" in source for text in RUST_STRING.findall(source)}


def as_pattern(template: str) -> str:
    """Converts a Rust format string to a pattern for fnmatch."""
    return re.sub(r"\{\w*\}", "*", glob.escape(template))


def undocumented_metrics(names: set[str], help_texts: set[str]) -> list[str]:
    """Returns the names of metrics or labels, and the help texts, that the source defines and the page lacks.

    Many names and texts are assembled at run time, so `{...}` matches anything and a name may be a prefix.
    The help text identifies those metrics."""
    strings = {text for text in strings_of_metric_definitions() if not PUSHED_METRICS.fullmatch(text)}
    defined_help = {text for text in strings if HELP_TEXT.fullmatch(text)}
    texts_of = {template: set(fnmatch.filter(help_texts, as_pattern(template))) for template in defined_help}
    if unknown := help_texts.difference(*texts_of.values()):
        raise LookupError(f"update strings_of_metric_definitions, which does not find {sorted(unknown)}")
    defined_names = {name for text in strings - defined_help for name in METRIC_NAME.findall(text)}
    absent = [name for name in defined_names if not fnmatch.filter(names, as_pattern(name) + "*")]
    return sorted([*absent, *(template for template, texts in texts_of.items() if not texts)])


def with_unusual_type(name: str, kind: str) -> str:
    """Returns the name, and the type too unless the page's introduction implies it."""
    usual_type = "counter" if name.endswith("_total") else "untyped" if name.startswith("kafka_") else "gauge"
    return f"`{name}`" if kind == usual_type else f"`{name}` ({kind})"


def metrics_page(exposition: str) -> str:
    described = re.findall(r"(?m)^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)$", exposition)
    names = {name for name, _, _ in described}
    labels: defaultdict[str, set[str]] = defaultdict(set)
    for series, text in re.findall(r"(?m)^(\w+)\{(.*)\} \S+$", exposition):
        name = series if series in names else HISTOGRAM_SUFFIX.sub("", series)
        labels[name] |= set(re.findall(r'(\w+)="(?:\\.|[^"\\])*"', text))
    if missing := undocumented_metrics(names.union(*labels.values()), {meaning for _, meaning, _ in described}):
        raise LookupError(f"these metrics have no series; give them one in generator.py: {missing}")
    aliases: dict[str, dict[tuple[str, str], list[str]]] = {prefix: defaultdict(list) for prefix in METRIC_SECTIONS}
    for name, meaning, kind in sorted(described):
        aliases[name.partition("_")[0]][", ".join(sorted(labels[name])), meaning].append(with_unusual_type(name, kind))
    sections = []
    for prefix, heading in METRIC_SECTIONS.items():
        rows = [[", ".join(listed), *description] for description, listed in aliases[prefix].items()]
        sections += [f"## {heading}", table(["name", "labels", "meaning"], rows)]
    return page(
        "Metrics reference",
        "The metrics at `/metrics` of a node that is broker and controller. "
        "A metric without a series, such as the lag while there\n"
        "is no group, is left out of the response. "
        "Metrics that clients push (`kafka_client_*`) are named by the clients.\n"
        "[monitoring.md](monitoring.md) has the port, the dashboard and the alerts.",
        "The names in one row are aliases. "
        "Unless a type is given, a name that ends with `_total` is a counter, the other `kafka_*` are\n"
        "untyped, and the rest are gauges.",
        *sections,
    )
