"""scripts/benchmark continues from the sections that bench/RESULTS.md has, and the README repeats their figures."""

import dataclasses

import pytest

import paths
from benchmarks import capacity, headline, origin, page, readme
from benchmarks.progress import Progress
from benchmarks.published import Origin, section, sections_of
from benchmarks.volumes import section as volumes
from harness import run

FIRST = Origin("Xeon, 2 cores, 24 GiB, Linux 6.1, ext4", "`vm.dirty_ratio=20`", "4.4.0", "1.1.0", "01234567")
SECOND = dataclasses.replace(FIRST, version="1.2.0", commit="fedcba98")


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


def test_a_section_names_this_machine_and_commit(results_page):
    paths.SCRATCH.mkdir(parents=True, exist_ok=True)
    write_events(measured := origin.read())
    assert f"\nMachine: {measured.machine}; `vm.dirty_background_ratio=" in results_page.read_text()
    assert "cores" in measured.machine and ";" not in measured.machine
    assert f", commit {measured.commit}; " in results_page.read_text()
    assert "events" not in page.missing_sections(measured)


def test_a_later_commit_does_not_outdate_a_section(results_page):
    write_events(FIRST)
    assert "events" not in page.missing_sections(dataclasses.replace(FIRST, commit=SECOND.commit))


def test_a_commit_with_changes_other_than_pages_is_marked(directory, monkeypatch):
    git = ["git", "-C", directory, "-c", "user.name=test", "-c", "user.email=test@example.com"]
    run(*git, "init")
    run(*git, "commit", "--allow-empty", "--message", "Begin")
    name = run(*git, "rev-parse", "HEAD").stdout[:8]
    monkeypatch.setattr(paths, "ROOT", directory)
    (directory / "RESULTS.md").touch()
    assert origin.commit() == name
    (directory / "main.rs").touch()
    assert origin.commit() == f"{name}-dirty"


def test_a_page_with_a_wrapped_closing_line_is_left_as_it_is(results_page):
    write_kafka_tools(111, FIRST)
    results_page.write_text(edited := results_page.read_text().replace("; Millrace", ";\nMillrace"))
    with pytest.raises(ValueError, match="Kafka's own tools"):
        write_events(FIRST)
    assert results_page.read_text() == edited


def test_the_committed_page_can_be_continued():
    sections = sections_of(page.PAGE.read_text())
    assert list(sections) == list(page.SECTIONS)
    assert page.PAGE.read_text().startswith(page.introduction())


def test_the_table_of_the_readme_has_the_published_figures():
    results, text = page.PAGE.read_text(), page.README.read_text()
    assert readme.with_table_of(results, text) == text, f"the table should be:\n{readme.table_of(results)}"
    for label, cells in readme.ROWS.items():
        # A row of the section `volumes` has no figure if the cores were its limit.
        assert label in text or cells[0].section == "volumes"


def volumes_page(kafka_was_limited_by_cores):
    def result(row, file_system, share, were_the_limit=False):
        cores = {"machine": 1, "were_the_limit": were_the_limit}
        runs = [{"figures": {"share, %": share}, "brokers": [{"bytes per byte": 1}], "cores": cores}]
        return {"row": row, "file_system": file_system, "runs": runs}

    results = [
        result("default-32", "xfs", 11),
        result("millrace", "ext4", 12),
        result("millrace", "xfs", 22.5),
        result("kafka", "xfs", 33, kafka_was_limited_by_cores),
    ]
    return section("volumes", volumes.render(results), FIRST).text


def test_the_readme_compares_volumes_only_if_the_cores_were_not_the_limit():
    around = "| a |\n\n## Performance\n\nText.\n\n{}\n\nText.\n\n| b |\n"
    before = around.format("| old |\n|---|\n| 1 |")
    head = "| figure | Millrace | Apache Kafka |\n|---|---|---|"
    [label] = [label for label in readme.ROWS if "three replicas" in label]
    assert readme.with_table_of(volumes_page(False), before) == around.format(f"{head}\n| {label} | 22.5 | 33 |")
    assert readme.with_table_of(volumes_page(True), before) == around.format(head)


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


def test_the_headline_section_has_the_capacity_of_one_run_and_the_range_of_the_repeated_steps():
    def figure(step, label, value, kafka_value=None):
        return {"step": step, "label": label, "unit": "records", "value": value, "kafka_value": kafka_value}

    def short_run(value):
        steps = [{"name": "small", "limit": "disk", "caveats": []}]
        return {"figures": [figure("small", "small records", value)], "steps": steps, "machine": {"warnings": []}}

    report = search_report((200, "best"), (300, "held")) | {"warnings": []}
    searches = [{"p99_ms": 100, "report": report}]
    step = {"name": "capacity", "limit": "broker CPU", "caveats": [], "conditions": "one search", "searches": searches}
    complete = short_run(7) | {"kafka": step}
    complete["steps"].append(step)
    complete["figures"].append(figure("capacity", "capacity in records per second, p99 of 100 ms", 2000, 1000))

    text = section("headline", headline.render([complete, short_run(5), short_run(6)]), FIRST).text
    assert "\n| small records | records | 6 (5..7) | disk |  |\n" in text
    assert "\n* Apache Kafka: one search. The peak for 100 ms was 300 (300..300) records/s.\n" in text
    assert readme.table_of(text).endswith("p99 of 100 ms | 2,000 | 1,000 |")
