"""A client's step that is repeated at a fixed rate, through restarts and on slow nodes."""

import time
from collections.abc import Callable, Collection

from confluent_kafka import KafkaError

from harness.connection import Fields, error_codes
from harness.node import Node
from harness.waiting import Background, WaitTimeoutError, wait_until

RETRY_BACKOFF_SECONDS = 0.3
# An activity that has fallen behind catches up at no more than this multiple of its rate.
CATCH_UP_SPEED = 4
RETRIABLE = {
    KafkaError.UNKNOWN_TOPIC_OR_PART,
    KafkaError.LEADER_NOT_AVAILABLE,
    KafkaError.NOT_LEADER_FOR_PARTITION,
    KafkaError.REQUEST_TIMED_OUT,
    KafkaError.NETWORK_EXCEPTION,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.NOT_COORDINATOR,
    KafkaError.NOT_ENOUGH_REPLICAS,
    KafkaError.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    KafkaError.NOT_CONTROLLER,
    KafkaError.CONCURRENT_TRANSACTIONS,
}


class RequestError(Exception):
    """An error that a restart or a delay can cause, such as an expired session. It ends one step."""


class Activity(Background):
    """Calls `step` with 0, 1, 2 and so on. Late steps are made up for, so that every quarter has the same load."""

    def __init__(self, step: Callable[[int], None], period: float) -> None:
        super().__init__(self._step_if_due, min(period, 1) / CATCH_UP_SPEED)
        self.name = step.__name__
        self.period = period
        self.completed = 0
        self.failed = 0
        self._numbered_step = step
        self._began = time.monotonic()

    def _step_if_due(self) -> None:
        number = self.completed + self.failed
        elapsed = time.monotonic() - self._began
        if elapsed < number * self.period:
            return
        try:
            self._numbered_step(number)
            self.completed += 1
        except (RequestError, OSError, WaitTimeoutError) as error:
            self.failed += 1
            print(f"{elapsed:.0f} s: {self.name} {number}: {error!r}", flush=True)


def has_succeeded(api: str, response: object, allowed: Collection[int] = ()) -> bool:
    """False if the request is to be retried."""
    errors = error_codes(response).difference(allowed)
    if errors - RETRIABLE:
        raise RequestError(f"{api} failed with the errors {errors}")
    return not errors


def request(route: Callable[[], Node], api: str, version: int, fields: Fields, allowed: Collection[int] = ()) -> Fields:
    """Sends it on a new connection to the node that `route` returns, and retries as a client would."""

    def attempt() -> Fields | None:
        with route().connect() as connection:
            response = connection.call(api, version, fields)
        return response if has_succeeded(api, response, allowed) else None

    return wait_until(attempt, f"{api} succeeds", backoff=RETRY_BACKOFF_SECONDS, retry_on=(OSError,))
