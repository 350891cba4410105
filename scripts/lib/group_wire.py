"""Raw requests for topics and group offsets, without retries or cached topic ids."""
import collections.abc
import struct
import time

from transaction_wire import Answer, Wire, array, string

OFFSET_COMMIT, OFFSET_FETCH, CREATE_TOPICS, DELETE_TOPICS = 8, 9, 19, 20
NONE, LOADING, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR, TOPIC_EXISTS = 0, 14, 15, 16, 36


class GroupWire(Wire):
    def create(self, topic: str, partitions: int) -> None:
        """Also where the name is still taken by a topic that is on its way out."""
        settings = struct.pack(">ih", partitions, 1) + array([], bytes) + array([], bytes)
        body = array([topic], lambda name: string(name) + settings + b"\0") + struct.pack(">i?", 10_000, False) + b"\0"
        self.until_done(lambda: self._first_error(self.ask(CREATE_TOPICS, 5, body)), {TOPIC_EXISTS})

    def delete(self, topics: list[str]) -> None:
        body = array(topics, string) + struct.pack(">i", 10_000) + b"\0"
        self.until_done(lambda: self._first_error(self.ask(DELETE_TOPICS, 4, body)), set())

    def commit(self, group: str, topic: str, partitions: int, offset: int) -> None:
        """The same offset for each of the first partitions, by no member in particular."""
        offsets = array(list(range(partitions)), lambda index: struct.pack(">iqi", index, offset, -1) + string(None) + b"\0")
        body = string(group) + struct.pack(">i", -1) + string("") + string(None)
        body += array([topic], lambda name: string(name) + offsets + b"\0") + b"\0"

        def error() -> int:
            answer = self.ask(OFFSET_COMMIT, 8, body)
            answer.take("i")
            errors = answer.array(lambda: answer.tagged(answer.string(), answer.array(lambda: answer.tagged(*answer.take("ih")))))
            return max(code for _, parts in errors for _, code in parts)
        self.until_done(error, {LOADING, NOT_COORDINATOR})

    def committed(self, group: str) -> int:
        """How many offsets a group has."""
        found = 0

        def error() -> int:
            nonlocal found
            answer = self.ask(OFFSET_FETCH, 8, array([group], lambda name: string(name) + b"\0" + b"\0") + b"\0\0")
            answer.take("i")
            answer.uvarint()
            answer.string()
            topics = answer.array(lambda: answer.tagged(answer.string(), answer.array(lambda: self._offset(answer))))
            found = sum(offset >= 0 for _, offsets in topics for offset in offsets)
            return answer.take("h")
        self.until_done(error, {LOADING, NOT_COORDINATOR})
        return found

    @staticmethod
    def _offset(answer: Answer) -> int:
        _, offset, _ = answer.take("iqi")
        answer.tagged(answer.string(), answer.take("h"))
        return offset

    @staticmethod
    def _first_error(answer: Answer) -> int:
        answer.take("i")
        answer.uvarint()
        answer.string()
        return answer.take("h")

    @staticmethod
    def until_done(attempt: collections.abc.Callable[[], int], retriable: set[int]) -> None:
        """Repeats what is refused for a moment."""
        deadline = time.monotonic() + 20
        while (error := attempt()) != NONE:
            if error not in retriable or time.monotonic() > deadline:
                raise RuntimeError(f"refused with error {error}")
            time.sleep(0.02)
