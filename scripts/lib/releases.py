"""The Apache Kafka releases that the tests run, and how to start a program of one."""
import pathlib

import paths

# The release of `paths.JARS`. scripts/install has the full version of the others.
REFERENCE = "4.4"
RELEASES = ("3.3", "3.4", "3.5", "3.7", "3.9", "4.0", "4.1", "4.3", REFERENCE)
# The newest release whose file connectors and MirrorMaker 2 are available from Maven.
WITH_CONNECTORS = "4.3"
LOG_PATTERN = "%d{HH:mm:ss.SSS} %p %c{1}: %m%n"


def class_path(release: str) -> str:
    if release == REFERENCE:
        return paths.JARS
    jars = paths.CACHE / "kafka" / release
    if not jars.exists():
        raise RuntimeError(f"Apache Kafka {release} is not installed: run `scripts/install kafka-{release}`")
    return f"{jars}/*"


def logging_option(release: str, directory: pathlib.Path, level: str) -> str:
    """Writes a configuration that logs to standard output, and returns the JVM option that selects it."""
    if release.startswith("3."):
        file = directory / "log4j.properties"
        file.write_text(f"log4j.rootLogger={level},c\n"
                        "log4j.appender.c=org.apache.log4j.ConsoleAppender\n"
                        "log4j.appender.c.layout=org.apache.log4j.PatternLayout\n"
                        f"log4j.appender.c.layout.ConversionPattern={LOG_PATTERN}\n")
        return f"-Dlog4j.configuration=file:{file}"
    file = directory / "log4j2.properties"
    file.write_text(f"rootLogger.level={level}\nrootLogger.appenderRef.c.ref=c\n"
                    "appender.c.type=Console\nappender.c.name=c\n"
                    f"appender.c.layout.type=PatternLayout\nappender.c.layout.pattern={LOG_PATTERN}\n")
    return f"-Dlog4j2.configurationFile={file}"
