"""Waits for a group's coordinator, and for texts in a node's log."""

from harness import error_codes, wait_until


def wait_for_group(connection, group):
    """For a cluster of one broker."""

    def is_loaded():
        coordinator = connection.call("FindCoordinator", 3, {"key": group})
        return not error_codes([coordinator, connection.call("OffsetFetch", 7, {"group_id": group})])

    wait_until(is_loaded, "the group's coordinator is ready")


def wait_for_log(node, *texts):
    wait_until(lambda: all(text in node.log.read_text() for text in texts), f"{node.name} logs {texts}")
