"""One scrape of a node's Prometheus metrics."""

import re

LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
# The labels and the value of a sample.
AFTER_NAME = r"(?:\{(.*)\})? (\S+)$"


class Metrics:
    def __init__(self, text: str) -> None:
        self._text = f"\n{text}"

    def series(self) -> list[tuple[str, dict[str, str]]]:
        """The name and the labels of every sample."""
        samples = re.findall(rf"\n([\w:]+){AFTER_NAME}", self._text, re.MULTILINE)
        return [(name, dict(LABEL.findall(labels))) for name, labels, _ in samples]

    def values(self, name: str, /, **labels: object) -> list[float]:
        """Of every series with this name and at least these labels. Raises LookupError if there is none."""
        wanted = {(label, str(value)) for label, value in labels.items()}
        # A pattern that begins with a literal is searched much faster than one that begins with ^.
        samples = re.findall(rf"\n{re.escape(name)}{AFTER_NAME}", self._text, re.MULTILINE)
        values = [float(value) for text, value in samples if wanted <= set(LABEL.findall(text))]
        if not values:
            raise LookupError(f"no metric {name} with the labels {labels}")
        return values
