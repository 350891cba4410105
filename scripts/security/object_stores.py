"""Settings, credentials and permissions of object stores."""
from collections.abc import Callable

from servers import Servers

PARTS: dict[str, Callable[[Servers], str]] = {}
