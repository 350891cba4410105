"""One scrape of a node's Prometheus metrics."""

import re

LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


class Metrics:
    def __init__(self, text: str) -> None:
        self._text = f"\n{text}"

    def values(self, name: str, /, **labels: object) -> list[float]:
        """Of every series with this name and at least these labels. Raises LookupError if there is none."""
        wanted = {(label, str(value)) for label, value in labels.items()}
        # A pattern that begins with a literal is searched much faster than one that begins with ^.
        samples = re.findall(rf"\n{re.escape(name)}(?:\{{(.*)\}})? (\S+)$", self._text, re.MULTILINE)
        values = [float(value) for text, value in samples if wanted <= set(LABEL.findall(text))]
        if not values:
            raise LookupError(f"no metric {name} with the labels {labels}")
        return values
