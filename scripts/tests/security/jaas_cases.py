"""JAAS settings and files for the comparison with Apache Kafka.

Each is tried with the passwords that it could be read to contain."""

from logins import PLAIN, Login
from tests.security.format_cases import Client, Files, Listener

PACKAGE = "org.apache.kafka.common.security"
CLASS = f"{PACKAGE}.plain.PlainLoginModule"
REQUIRED = f"{CLASS} required"
MODULE = f'{REQUIRED} user_alice="secret";'
SECTION = f"KafkaServer {{ {MODULE} }};"
# What follows the control flag, and passwords to try beside "secret". Java reads settings and files by different rules.
OPTIONS: dict[str, list[str]] = {
    'user_alice="secret";': ["Secret", "secret "],
    "user_alice='secret';": ["'secret'"],
    "user_alice=secret;": [],
    "user_alice=1234;": ["1234", "1234.0"],
    "user_alice=-secret;": ["-secret"],
    "user_alice=.secret;": [".secret"],
    "user_alice=$se-c_r.et9;": ["$se-c_r.et9"],
    "user_alice=secret*;": ["secret*"],
    "user_alice=secret@home;": ["secret@home"],
    "user_alice=secret/more\n;": ["secret/more"],
    "user_alice=sécret€;": ["sécret€"],
    'user_alice="secret\n;': [],
    'user_alice="a\\"b\\\\c\\101\\t\\q\\u0041";': ['a"b\\cA\tqu0041'],
    'user_alice="a;b//c/*d";': ["a;b//c/*d", "a"],
    'user_alice="first" user_alice="secret";': ["first"],
    '"user_alice" = "secret"\r\n;': [],
    "'user_alice'=\"secret\";": [],
    'user_alice="secret", user_bob="other";': [],
    'user_alice="secret" debug;': [],
    'user_alice="secret" 1="one";': [],
    'user_alice="secret" 1st="one";': [],
    'user_alice="secret" empty="";': [],
    'user_alice="secret"': [],
    'user_alice="secret";;': [],
    'user_alice="secret" // user_alice="old"\n /* user_alice="old" */;': ["old"],
    'user_alice="secret"\n # user_alice="old"\n;': ["old"],
    'user_alice="secret"; /* unclosed': [],
    'user_alice="${password}";': ["${password}"],
    'user_alice="${undefined}";': ["${undefined}"],
}
MODULES = {
    "flag in capitals": MODULE.replace("required", "SUFFICIENT"),
    "quoted flag": MODULE.replace("required", '"optional"'),
    "no flag": MODULE.replace("required", ""),
    "unknown flag": MODULE.replace("required", "needed"),
    "quoted class": MODULE.replace(CLASS, f'"{CLASS}"'),
    "two modules": f'{REQUIRED} user_alice="first"; {MODULE}',
    "another mechanism's module": MODULE.replace("plain.Plain", "scram.Scram"),
    "beside a misspelled class": f"{PACKAGE}.scram.SCRAMLoginModule required; {MODULE}",
    "beside a misspelled optional class": f"{PACKAGE}.scram.SCRAMLoginModule optional; {MODULE}",
    "beside JndiLoginModule": f"{MODULE} com.sun.security.auth.module.JndiLoginModule optional;",
    "no module": "// none\n",
}
FILES = {
    "no last semicolon": SECTION[:-1],
    "no semicolon between sections": f"Client {{ {MODULE} }}\n{SECTION}",
    "two last semicolons": f"{SECTION};",
    "no closing brace": SECTION[:-2],
    "a byte order mark": f"\ufeff{SECTION}",
    "a byte order mark and a comment": f"\ufeff// users\n{SECTION}",
    "a byte order mark and another section": f"\ufeffClient {{ {MODULE} }};{SECTION}",
    "a no-break space": SECTION.replace(" {", "\u00a0{"),
    "CR line ends": f"// users\r{SECTION}\r",
    "a section twice": SECTION * 2,
    "an empty section twice": f"Client {{}}; Client {{}}; {SECTION}",
    "a name in lower case": SECTION.replace("KafkaServer", "kafkaserver"),
    "a quoted name": SECTION.replace("KafkaServer", '"KafkaServer"'),
    "a name in single quotes": SECTION.replace("KafkaServer", "'KafkaServer'"),
    "a name that is a number": f"1 {{ {MODULE} }}; {SECTION}",
    "the listener's section": f"{SECTION} tested.{SECTION.replace('secret', 'first')}",
    "the listener's section in capitals": f"{SECTION} TESTED.{SECTION.replace('secret', 'first')}",
    "the listener's empty section": f"{SECTION} tested.KafkaServer {{ }};",
    "an undefined property in another section": f'{SECTION} Client {{ {REQUIRED} password="${{undefined}}"; }};',
    "the JVM's properties in another section": (
        f'{SECTION} Client {{ {REQUIRED} cache="${{java.io.tmpdir}}${{/}}${{user.dir}}"; }};'
    ),
    "a foreign class in another section": f"{SECTION} Client {{ com.example.Module required; }};",
    "empty": "",
}


def listener(name: str, passwords: list[str], settings: dict[str, str], properties: dict[str, str]) -> Listener:
    tried = [Client(f"password {password!r}", Login(PLAIN, "alice", password)) for password in ["secret", *passwords]]
    return Listener(
        name,
        "SASL_PLAINTEXT",
        {"sasl.enabled.mechanisms": PLAIN, **settings},
        tried,
        {"password": "secret", **properties},
    )


def modules() -> list[tuple[str, str, list[str]]]:
    """The name of each case, its text and its passwords."""
    return [
        *((repr(options), f"{REQUIRED} {options}", passwords) for options, passwords in OPTIONS.items()),
        *((name, text, ["first"]) for name, text in MODULES.items()),
    ]


def settings(_: Files) -> list[Listener]:
    return [
        *(listener(name, passwords, {"plain.sasl.jaas.config": text}, {}) for name, text, passwords in modules()),
        listener("a section", [], {"plain.sasl.jaas.config": SECTION}, {}),
        listener("no mechanism in the prefix", [], {"sasl.jaas.config": MODULE}, {}),
    ]


def jaas_files(files: Files) -> list[Listener]:
    def with_file(name: str, content: str | bytes, passwords: list[str]) -> Listener:
        return listener(name, passwords, {}, {"java.security.auth.login.config": str(files.write(content))})

    return [
        *(with_file(name, f"KafkaServer {{\n{text}\n}};\n", passwords) for name, text, passwords in modules()),
        *(with_file(name, text, ["first"]) for name, text in FILES.items()),
        with_file("a comment in Latin-1", f"// Jürgen\n{SECTION}".encode("latin-1"), []),
    ]
