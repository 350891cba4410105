"""Certificate chains and host names get Java's verdict."""
from collections.abc import Callable

from servers import Servers

PARTS: dict[str, Callable[[Servers], str]] = {}
