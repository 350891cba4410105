"""Assigns each test case to one part of the release check."""

import dataclasses
import re


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    is_default: bool = False
    runs_alone: bool = False
    components: tuple[str, ...] = ()

    @property
    def folder(self) -> str:
        return self.name.split("/")[1]


@dataclasses.dataclass(frozen=True)
class Part:
    name: str
    # A regular expression for the beginning of a case's name below tests/.
    pattern: str
    takes_only_defaults: bool = False
    needs_packages: bool = True
    # Its cases are repeated after every change. The others keep their passes until the version changes.
    follows_changes: bool = False
    blocks_release: bool = True
    # Long cases use more CPU time than the default ones, which mostly wait.
    workers: int = 2

    def takes(self, case: Case) -> bool:
        matches = re.match(f"tests/({self.pattern})", case.name)
        return bool(matches) and (case.is_default or not self.takes_only_defaults)


# A case belongs to the first part that takes it. Split a part that takes an empty machine more than two hours.
PARTS = [
    Part("mutations", "source/.*mutations_are_caught", needs_packages=False, blocks_release=False),
    Part("more-seeds", r"source/.*seeds_of_the_cluster\[[5-9]", needs_packages=False),
    Part("simulations", "source/test_simulations", needs_packages=False),
    Part("source", "source/|durability/.*without_direct_io", needs_packages=False, follows_changes=True),
    Part("packages", "", takes_only_defaults=True, follows_changes=True, workers=4),
    Part("builds", "packaging/.*(cargo_install|arm64)"),
    Part("kubernetes", "packaging/test_chart"),
    Part("installation", "packaging/|upgrade/|manual/"),
    Part("conformance", "conformance/"),
    Part("migration", "migration/|old_formats/|tiers/"),
    Part("compatibility", "authorization/|clients/|commands/|console/|old_clients/|quotas/|settings/"),
    Part("soak", "soak/"),
    Part("load", "generator/|harness_checks/|resources/|shards/"),
    Part("outages", "coordinators/|disks/|gray_failures/|healing/"),
    Part("faults", ""),
]


def part_of(case: Case) -> Part:
    return next(part for part in PARTS if part.takes(case))
