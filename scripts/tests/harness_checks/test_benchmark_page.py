"""scripts/benchmark continues from the sections that bench/RESULTS.md has."""

import dataclasses

import pytest

import paths
from benchmarks import origin, page
from benchmarks.published import Origin, sections_of

FIRST = Origin("Xeon, 2 cores, 24 GiB, Linux 6.1, ext4", "4.4.0", "1.1.0", "0123456789abcdef")
SECOND = dataclasses.replace(FIRST, checksum="fedcba9876543210")


@pytest.fixture
def results_page(directory, monkeypatch):
    monkeypatch.setattr(page, "PAGE", directory / "RESULTS.md")
    page.PAGE.write_text("")
    return page.PAGE


def write_kafka_tools(rate, measured):
    page.write("kafka-tools", {"Kafka's tools": [{"records/s": rate}]}, measured)


def write_events(measured):
    page.write("events", {"Millrace": {"events": {}, "bulk_megabytes_per_second": 321}}, measured)


def test_a_section_replaces_only_itself(results_page):
    write_events(FIRST)
    write_kafka_tools(111, FIRST)
    before = sections_of(results_page.read_text())
    assert list(before) == ["kafka-tools", "events"]
    assert set(page.missing_sections(FIRST)) == page.SECTIONS.keys() - before.keys()

    write_kafka_tools(222, SECOND)
    text = results_page.read_text()
    assert "222 (222..222)" in text and "111 (111..111)" not in text
    assert text == "\n".join([page.introduction(), sections_of(text)["kafka-tools"].text, before["events"].text])
    assert set(page.missing_sections(SECOND)) == page.SECTIONS.keys() - {"kafka-tools"}


def test_a_section_names_this_machine_and_build(results_page):
    paths.SCRATCH.mkdir(parents=True, exist_ok=True)
    write_events(measured := origin.read())
    assert f"\nMachine: {measured.machine}; Apache Kafka 4." in results_page.read_text()
    assert "cores" in measured.machine and ";" not in measured.machine
    assert "events" not in page.missing_sections(measured)
