"""Two secured brokers whose responses to the same user are compared, as in the differential test."""
import collections
import pathlib
from collections.abc import Iterable

import acls
import usual
from caller import MESSAGES, Caller, Fields, soon
from compare import Known, differences
from guarded import ADMIN, Guarded
from judge import Judge, reporter
from logins import Login

KNOWN = pathlib.Path(__file__).with_name("known-differences.txt")


class KnownHere(Known):
    """A path begins with the situation, so that a known difference covers no more than it has to."""
    situation = ""

    def reason(self, api: str, path: str, theirs: object) -> str | None:
        return super().reason(api, self.situation + path, theirs)


class Pair(Judge):
    """`admins` are always super users; `who` names the current user in each reported difference."""

    def __init__(self, ours: Guarded, theirs: Guarded) -> None:
        self.scenes = ours, theirs
        self.admins = [scene.caller(ADMIN) for scene in self.scenes]
        self.sides = [scene.caller(ADMIN) for scene in self.scenes]
        self.who = ADMIN.user
        report = reporter(collections.Counter())
        super().__init__(self.sides[0], self.sides[1], MESSAGES, KnownHere(KNOWN), lambda api, path,
                         line: report(api, path, f"{line[:1500]}\n    by: {self.who}"))

    def become(self, login: Login | None, listener: str = "LOGINS", source: str = "127.0.0.1", who: str = "") -> None:
        self.connect_like([scene.caller(login, listener, source=source) for scene in self.scenes],
                          who or (login.user if login else "nobody"))

    def connect_like(self, callers: list[Caller], who: str) -> None:
        self.who = f"{who} from {callers[0].source}"
        for side, like in zip(self.sides, callers, strict=True):
            side.close()
            side.port, side.login, side.tls, side.source = like.port, like.login, like.tls, like.source

    def turn_to(self, listener: str) -> None:
        """From now on the APIs and versions are those that this listener serves."""
        self.become(ADMIN, listener)
        self.ranges = {side: self._ranges(side) for side in self.sides}

    def equal(self, api: str, version: int, what: str, values: Iterable[object]) -> None:
        """Compares what a test has found out about each broker."""
        self.count(api, version, differences(*({what.replace(" ", "_"): value} for value in values), *self.sides), what)

    def note(self, variable: str, answers: Iterable[Fields], field: str) -> None:
        for side, answer in zip(self.sides, answers, strict=True):
            side.note(variable, answer[field])

    def create_topic(self, name: str) -> None:
        self.note(f"topic {name}", [usual.create_topic(admin, name) for admin in self.admins], "topic_id")

    def set_acls(self, *wanted: acls.Acl) -> None:
        for admin in self.admins:
            acls.revoke(admin)
            if wanted:
                acls.grant(admin, *wanted)

    def settle(self) -> None:
        """Returns when both brokers have applied every change so far: one more change has come through behind them."""
        mark = 1e9 + sum(self.compared.values())
        for admin in self.admins:
            admin.must("AlterClientQuotas", 1, usual.quota("client-id", "mark", "producer_byte_rate", mark))
        asked = {"components": [{"entity_type": "client-id", "match": "mark"}]}
        soon("changes arrive", lambda: all(str(mark) in str(admin.must("DescribeClientQuotas", 1, asked)) for admin in self.admins))
