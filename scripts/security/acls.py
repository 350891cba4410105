"""ACLs in the form of requests, and ACL changes that return once they apply."""
from __future__ import annotations

import enum
import typing

from caller import Caller, Fields, soon

Kind = enum.IntEnum("Kind", "TOPIC GROUP CLUSTER TRANSACTIONAL_ID DELEGATION_TOKEN USER", start=2)
Operation = enum.IntEnum("Operation", "ALL READ WRITE CREATE DELETE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS "
                                      "IDEMPOTENT_WRITE CREATE_TOKENS DESCRIBE_TOKENS TWO_PHASE_COMMIT", start=2)
ANY, MATCH, LITERAL, PREFIXED = 1, 2, 3, 4
DENY, ALLOW = 2, 3
CLUSTER_NAME = "kafka-cluster"
TOPIC_REFUSED, GROUP_REFUSED, CLUSTER_REFUSED = 29, 30, 31


class Acl(typing.NamedTuple):
    """Or a filter of them, where None and ANY fit everything."""
    principal: str | None
    operation: int
    resource_type: int
    resource_name: str | None
    resource_pattern_type: int = LITERAL
    permission_type: int = ALLOW
    host: str | None = "*"

    def as_filter(self) -> Fields:
        return {"resource_type_filter": self.resource_type, "resource_name_filter": self.resource_name,
                "pattern_type_filter": self.resource_pattern_type, "principal_filter": self.principal, "host_filter": self.host,
                "operation": self.operation, "permission_type": self.permission_type}


EVERY = Acl(None, ANY, ANY, None, ANY, ANY, None)


def creation(*acls: Acl) -> Fields:
    return {"creations": [acl._asdict() for acl in acls]}


def deletion(*acls: Acl) -> Fields:
    return {"filters": [acl.as_filter() for acl in acls]}


def listed(admin: Caller) -> set[Acl]:
    return {Acl(resource_type=of["resource_type"], resource_name=of["resource_name"], resource_pattern_type=of["pattern_type"], **entry)
            for of in admin.must("DescribeAcls", 3, EVERY.as_filter())["resources"] for entry in of["acls"]}


def grant(admin: Caller, *acls: Acl) -> None:
    admin.must("CreateAcls", 3, creation(*acls))
    wait_for(admin, *acls)


def wait_for(admin: Caller, *acls: Acl) -> None:
    soon(f"{admin.name} has the ACLs", lambda: listed(admin) >= set(acls))


def revoke(admin: Caller, which: Acl = EVERY) -> None:
    admin.must("DeleteAcls", 3, deletion(which))
    soon("the ACLs are gone", lambda: not admin.must("DescribeAcls", 3, which.as_filter())["resources"])
