"""ACLs in the form of requests, and ACL changes that return once they apply."""

import enum
from typing import NamedTuple, Protocol

from harness.connection import Fields
from harness.waiting import wait_until

ResourceType = enum.IntEnum("ResourceType", "TOPIC GROUP CLUSTER TRANSACTIONAL_ID DELEGATION_TOKEN USER", start=2)
Operation = enum.IntEnum(
    "Operation",
    "ALL READ WRITE CREATE DELETE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS IDEMPOTENT_WRITE "
    "CREATE_TOKENS DESCRIBE_TOKENS TWO_PHASE_COMMIT",
    start=2,
)
ANY, MATCH, LITERAL, PREFIXED = 1, 2, 3, 4
DENY, ALLOW = 2, 3
CLUSTER_NAME = "kafka-cluster"
TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED = 29, 30, 31
POLL_SECONDS = 0.02


class Client(Protocol):
    """A `Connection` or an `Admin`."""

    def checked_call(self, api: str, version: int, request: Fields) -> Fields: ...


class Acl(NamedTuple):
    """Or a filter of them, in which None and ANY match everything."""

    principal: str | None
    operation: int
    resource_type: int
    resource_name: str | None
    resource_pattern_type: int = LITERAL
    permission_type: int = ALLOW
    host: str | None = "*"

    def as_filter(self) -> Fields:
        return {
            "resource_type_filter": self.resource_type,
            "resource_name_filter": self.resource_name,
            "pattern_type_filter": self.resource_pattern_type,
            "principal_filter": self.principal,
            "host_filter": self.host,
            "operation": self.operation,
            "permission_type": self.permission_type,
        }


EVERY = Acl(None, ANY, ANY, None, ANY, ANY, None)


def creation(*acls: Acl) -> Fields:
    return {"creations": [acl._asdict() for acl in acls]}


def deletion(*acls: Acl) -> Fields:
    return {"filters": [acl.as_filter() for acl in acls]}


def listed(admin: Client, matching: Acl = EVERY) -> set[Acl]:
    return {
        Acl(
            resource_type=resource["resource_type"],
            resource_name=resource["resource_name"],
            resource_pattern_type=resource["pattern_type"],
            **entry,
        )
        for resource in admin.checked_call("DescribeAcls", 3, matching.as_filter())["resources"]
        for entry in resource["acls"]
    }


def grant(admin: Client, *acls: Acl) -> None:
    admin.checked_call("CreateAcls", 3, creation(*acls))
    wait_for(admin, *acls)


def wait_for(admin: Client, *acls: Acl) -> None:
    wait_until(lambda: listed(admin) >= set(acls), "the broker has the ACLs", backoff=POLL_SECONDS)


def revoke(admin: Client, matching: Acl = EVERY) -> None:
    admin.checked_call("DeleteAcls", 3, deletion(matching))
    wait_until(lambda: not listed(admin, matching), "the ACLs are deleted", backoff=POLL_SECONDS)
