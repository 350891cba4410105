"""The options with which scripts/release lists the cases, runs some of them and records their results."""

import collections
import datetime
import json
import time
from pathlib import Path

import pytest

from release_check import results
from release_check.parts import Case
from release_check.plan import Plan

OUT_OF_TIME = "it would not end within --minutes"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--list-cases", type=Path, metavar="FILE", help="for scripts/release: describe the cases")
    parser.addoption("--release-plan", type=Path, metavar="FILE", help="for scripts/release: run and record cases")


def pytest_configure(config: pytest.Config) -> None:
    if file := config.getoption("--release-plan"):
        plan = Plan.read(file)
        config.pluginmanager.register(PlannedCases(plan))
        if not hasattr(config, "workerinput"):
            config.pluginmanager.register(Recorder(plan))


def pytest_collection_finish(session: pytest.Session) -> None:
    if file := session.config.getoption("--list-cases"):
        file.write_text(json.dumps([vars(_describe(item)) for item in session.items]))


def _describe(item: pytest.Item) -> Case:
    markers = {marker.name for marker in item.iter_markers()}
    components = tuple(name for marker in item.iter_markers("needs") for name in marker.args)
    return Case(item.nodeid, markers.isdisjoint({"long", "release"}), "alone" in markers, components)


class PlannedCases:
    def __init__(self, plan: Plan) -> None:
        self._plan = plan

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if item.nodeid in self._plan.inputs]

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if time.time() > self._plan.start_before[item.nodeid]:
            pytest.skip(OUT_OF_TIME)


class Recorder:
    """Writes each result when its case ends, so that a killed run loses only the cases in progress."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._file = Path(plan.results_file)
        self._earlier = results.read(self._file)
        self._new: dict[str, results.Result] = {}
        self._reports: dict[str, list[pytest.TestReport]] = collections.defaultdict(list)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        reports = self._reports[report.nodeid]
        reports.append(report)
        has_started = OUT_OF_TIME not in reports[0].longreprtext
        # A worker that crashes reports no teardown.
        if report.failed or (report.when == "teardown" and has_started):
            self._new[report.nodeid] = self._result_of(report.nodeid, reports)
            results.write(self._file, self._earlier | self._new)

    def _result_of(self, case: str, reports: list[pytest.TestReport]) -> results.Result:
        has_failed = any(report.failed for report in reports)
        has_run = any(report.when == "call" and report.passed for report in reports)
        earlier, inputs = self._earlier.get(case), self._plan.inputs[case]
        has_same_broker = earlier and self._plan.binary and earlier.binary == self._plan.binary
        earlier_failures = earlier.failures if earlier and (has_same_broker or earlier.inputs == inputs) else 0
        return results.Result(
            case=case,
            outcome=results.FAILED if has_failed else results.PASSED if has_run else results.SKIPPED,
            seconds=round(sum(report.duration for report in reports), 1),
            date=datetime.datetime.now(datetime.UTC).isoformat(timespec="seconds"),
            version=self._plan.version,
            inputs=inputs,
            binary=self._plan.binary,
            failures=earlier_failures + has_failed,
        )
