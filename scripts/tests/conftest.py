import pytest

import paths
from harness.commands import run_script

# The optimizing compiler doubles the CPU time of a short-lived client. The second option selects the serial collector.
JAVA_OPTIONS = {"JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:+NeverActAsServerClassMachine"}
JAVA_STARTUP_OPTIONS = [
    # A JVM with other jars ignores the archive, and must not log that to its standard output.
    f'"-XX:SharedArchiveFile={paths.CACHE}/class-archive/kafka.jsa" -Xlog:cds*=off',
    "-XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote",
    "-XX:+UseTransparentHugePages -XX:-UsePerfData",
]


@pytest.fixture(scope="session", autouse=True)
def quick_java_startup():
    """Most JVMs of the tests would spend more time on loading classes than on their work."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("JDK_JAVA_OPTIONS", " ".join(JAVA_STARTUP_OPTIONS))
        yield


@pytest.fixture
def script(directory):
    """Runs a test script of scripts/ in the test's directory. With `epoll`, io_uring is forbidden."""

    def run(name, *arguments, epoll=False, environment=None):
        launcher = [paths.SCRIPTS / "without-io-uring"] if epoll else []
        variables = {"TEST_DIR": str(directory), **JAVA_OPTIONS, **(environment or {})}
        run_script(*launcher, paths.SCRIPTS / name, *arguments, environment=variables)

    return run
