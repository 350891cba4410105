"""scripts/benchmark continues from the sections that bench/RESULTS.md has."""

import dataclasses

import pytest

import paths
from benchmarks import capacity, origin, page
from benchmarks.progress import Progress
from benchmarks.published import Origin, sections_of
from harness import run
from release_check.source import digest

FIRST = Origin("Xeon, 2 cores, 24 GiB, Linux 6.1, ext4", "`vm.dirty_ratio=20`", "4.4.0", "1.1.0", "0123456789abcdef")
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
    assert f"\nMachine: {measured.machine}; `vm.dirty_background_ratio=" in results_page.read_text()
    assert "cores" in measured.machine and ";" not in measured.machine
    assert "events" not in page.missing_sections(measured)


def test_the_checksum_is_that_of_the_packaged_broker(directory, monkeypatch):
    run("install", "-s", paths.MILLRACE, packaged := directory / "millrace")
    assert origin.checksum() == digest(packaged.read_bytes())
    monkeypatch.setattr(paths, "MILLRACE", packaged)
    assert origin.checksum() == digest(packaged.read_bytes())


def test_a_page_with_a_wrapped_closing_line_is_left_as_it_is(results_page):
    write_kafka_tools(111, FIRST)
    results_page.write_text(edited := results_page.read_text().replace("; Millrace", ";\nMillrace"))
    with pytest.raises(ValueError, match="Kafka's own tools"):
        write_events(FIRST)
    assert results_page.read_text() == edited


def test_the_committed_page_can_be_continued():
    sections = sections_of(page.PAGE.read_text())
    assert sections.keys() <= page.SECTIONS.keys()
    assert "\n### Sizing model\n" in sections["three-brokers"].text


def test_only_the_finished_parts_of_a_section_are_reused_until_it_is_complete(directory):
    progress = Progress(directory / "capacity")
    assert progress.once("first", lambda: [1]) == [1]
    with pytest.raises(ZeroDivisionError):
        progress.once("second", lambda: 1 / 0)
    assert [progress.once(part, lambda: [2]) for part in ("first", "second")] == [[1], [2]]
    progress.clear()
    assert progress.once("first", lambda: [3]) == [3]


def search_report(*steps):
    """A step is a rate and its outcome: `missed`, `held` or `best`."""
    curve = [{"offered": rate, "missed": outcome == "missed", "is_best": outcome == "best"} for rate, outcome in steps]
    return {
        "load_curve": curve,
        "records_per_second": 200,
        "records": 10**6,
        "broker": {"cpu_seconds": 2},
        "utilization": {"kernel_cpu_seconds": 1},
        "latency_us": {"response": {"p50": 1500}},
        "limit": "disk",
    }


def test_the_peak_of_a_search_is_the_highest_rate_that_held_in_any_step():
    report = search_report((200, "best"), (300, "held"), (400, "missed"))
    cells = capacity.row("Millrace", [report], of_kafka=100)
    assert cells == ["Millrace", "200 (200..200)", "2", "300 (300..300)", "3 (3..3)", "1.5 (1.5..1.5)", "disk"]


def test_a_search_in_which_no_rate_holds_has_no_costs():
    cells = capacity.row("Millrace", [search_report((200, "missed"))], of_kafka=0)
    assert cells == ["Millrace", "0 (0..0)", "", "0 (0..0)", "", "", "disk"]
