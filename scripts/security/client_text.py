"""Tools and the console decode in bounded memory, and print clients' text as text."""
from collections.abc import Callable

from servers import Servers

PARTS: dict[str, Callable[[Servers], str]] = {}
