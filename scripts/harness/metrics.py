"""One scrape of a node's Prometheus metrics."""

import re

SAMPLE = re.compile(r"^([\w:]+)(?:\{(.*)\})? (\S+)$", re.MULTILINE)
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


class Metrics:
    def __init__(self, text: str) -> None:
        self._samples = SAMPLE.findall(text)

    def values(self, name: str, /, **labels: object) -> list[float]:
        """Of every series with this name and at least these labels. Raises LookupError if there is none."""
        wanted = {(label, str(value)) for label, value in labels.items()}
        values = [
            float(value) for found, text, value in self._samples if found == name and wanted <= set(LABEL.findall(text))
        ]
        if not values:
            raise LookupError(f"no metric {name} with the labels {labels}")
        return values
