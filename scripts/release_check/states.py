"""Decides whether the result of a case counts for a release, and whether the case has to run."""

import enum

from release_check import results
from release_check.parts import Case, part_of
from release_check.results import Result
from release_check.source import Source


class State(enum.Enum):
    PASSED = "passed"
    PASSED_EARLIER = "passed on an earlier source"
    OUTDATED = "must be repeated on this source"
    FAILED = "failed"
    FAILED_EARLIER = "failed on an earlier source"
    SKIPPED = "skipped"
    NOT_RUN = "not run"

    @property
    def is_pass(self) -> bool:
        return self in (State.PASSED, State.PASSED_EARLIER)

    def is_due(self, is_requested: bool) -> bool:
        """A failure is repeated only after a change or on request, so that no case is retried until it passes."""
        if self in (State.FAILED, State.PASSED_EARLIER):
            return is_requested
        return self != State.PASSED


def state_of(case: Case, result: Result | None, source: Source) -> State:
    if result is None or result.version != source.version:
        return State.NOT_RUN
    if result.outcome == results.SKIPPED:
        return State.SKIPPED
    is_current = result.inputs == source.inputs[case.folder]
    if result.outcome != results.PASSED:
        return State.FAILED if is_current else State.FAILED_EARLIER
    if is_current:
        return State.PASSED
    return State.OUTDATED if part_of(case).follows_changes else State.PASSED_EARLIER
