"""JAAS files, stores and key sets that work with Apache Kafka."""
from collections.abc import Callable

from servers import Servers

PARTS: dict[str, Callable[[Servers], str]] = {}
