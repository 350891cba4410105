"""Two secured brokers whose responses to the same user are compared, as in the differential test."""

import collections
from pathlib import Path

from caller import MESSAGES, Caller
from compare import Known, differences
from harness import acls, error_codes, messages, wait_until
from harness.connection import HOST
from harness.secured_cluster import ADMIN
from judge import Judge, reporter

KNOWN = Path(__file__).with_name("known-differences.txt")
SHOWN_CHARACTERS = 1500


class KnownHere(Known):
    """A path begins with the situation, so that a known difference covers no more than it has to."""

    situation = ""

    def reason(self, api, path, theirs):
        return super().reason(api, self.situation + path, theirs)


def caller(cluster, login=None, listener="SASL", source=HOST):
    """A `Side` of the differential test at the first broker of a secured cluster."""
    tls = cluster.tls() if "SSL" in cluster.protocols[listener] else None
    return Caller(cluster.brokers[0].listeners[listener].port, login, tls, source)


class Pair(Judge):
    """`admins` are connections of a super user. `who` names the current user in each reported difference.

    Differences are printed, and collected in `unexplained`."""

    def __init__(self, ours, theirs):
        self.clusters = ours, theirs
        self.admins = [cluster.connect(ADMIN) for cluster in self.clusters]
        self.sides = [caller(cluster, ADMIN) for cluster in self.clusters]
        self.who = ADMIN.user
        report = reporter(collections.Counter())

        def report_with_user(api, path, line):
            report(api, path, f"{line[:SHOWN_CHARACTERS]}\n    by: {self.who}")

        super().__init__(*self.sides, MESSAGES, KnownHere(KNOWN), report_with_user)

    def close(self):
        for connection in (*self.admins, *self.sides):
            connection.close()

    def become(self, login, listener="SASL", source=HOST, who=""):
        callers = [caller(cluster, login, listener, source) for cluster in self.clusters]
        self.connect_like(callers, who or (login.user if login else "ANONYMOUS"))

    def connect_like(self, callers, who):
        self.who = f"{who} from {callers[0].source}"
        for side, like in zip(self.sides, callers, strict=True):
            side.close()
            side.port, side.login, side.tls, side.source = like.port, like.login, like.tls, like.source

    def turn_to(self, listener):
        """From now on the APIs and versions are those that this listener serves."""
        self.become(ADMIN, listener)
        self.ranges = {side: self._ranges(side) for side in self.sides}

    def equal(self, api, version, what, values):
        """Compares what a test has found out about each broker."""
        ours, theirs = ({what.replace(" ", "_"): value} for value in values)
        self.count(api, version, differences(ours, theirs, *self.sides), what)

    def note(self, variable, responses, field):
        for side, response in zip(self.sides, responses, strict=True):
            side.note(variable, response[field])

    def create_topic(self, name):
        """Returns when both brokers lead it."""
        responses = [admin.checked_call("CreateTopics", 7, messages.create_topics(name)) for admin in self.admins]
        self.note(f"topic {name}", [response["topics"][0] for response in responses], "topic_id")

        def is_served():
            return not error_codes([admin.call("ListOffsets", 7, messages.list_offsets(name)) for admin in self.admins])

        wait_until(is_served, f"{name} has a leader", backoff=acls.POLL_SECONDS)

    def set_acls(self, *wanted):
        for admin in self.admins:
            acls.revoke(admin)
            if wanted:
                acls.grant(admin, *wanted)

    def settle(self):
        """Returns when both brokers have applied every change so far, because they have applied a later one."""
        mark = 1e9 + self.compared.total()
        change = messages.alter_quota("client-id", "mark", "producer_byte_rate", mark)
        for admin in self.admins:
            admin.checked_call("AlterClientQuotas", 1, change)
        request = {"components": [{"entity_type": "client-id", "match": "mark"}]}

        def is_applied():
            return all(
                str(mark) in str(admin.checked_call("DescribeClientQuotas", 1, request)) for admin in self.admins
            )

        wait_until(is_applied, "both brokers have applied the changes", backoff=acls.POLL_SECONDS)
