"""The HTTP port grants no more than the listeners do, and cannot be blocked."""
from collections.abc import Callable

from servers import Servers

PARTS: dict[str, Callable[[Servers], str]] = {}
