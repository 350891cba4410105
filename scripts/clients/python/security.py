"""How a client secures its connections: the file that `TEST_SECURITY` names has it, for all languages (see `lib/secured.py`)."""
import json
import os
import pathlib
import ssl
import time
from typing import Any


def _given() -> dict[str, Any]:
    file = os.environ.get("TEST_SECURITY")
    return json.loads(pathlib.Path(file).read_text()) if file else {}


def confluent() -> dict[str, Any]:
    """Settings of librdkafka."""
    given = _given()
    names = {"protocol": "security.protocol", "authority": "ssl.ca.location", "certificate": "ssl.certificate.location",
             "key": "ssl.key.location", "mechanism": "sasl.mechanism", "user": "sasl.username", "password": "sasl.password"}
    settings = {names[name]: value for name, value in given.items() if name in names}
    if "token" in given:
        settings["oauth_cb"] = lambda _: (given["token"], time.time() + 3600)
    return settings


def kafka_python() -> dict[str, Any]:
    """Settings of kafka-python."""
    given = _given()
    names = {"protocol": "security_protocol", "authority": "ssl_cafile", "certificate": "ssl_certfile", "key": "ssl_keyfile",
             "mechanism": "sasl_mechanism", "user": "sasl_plain_username", "password": "sasl_plain_password"}
    settings = {names[name]: value for name, value in given.items() if name in names}
    if "token" in given:
        settings["sasl_oauth_token_provider"] = _provider(given["token"])
    return settings


def aiokafka() -> dict[str, Any]:
    """Settings of aiokafka, which takes TLS as Python has it."""
    settings = {name: value for name, value in kafka_python().items() if not name.startswith("ssl_")}
    given = _given()
    if "authority" in given:
        context = ssl.create_default_context(cafile=given["authority"])
        if "certificate" in given:
            context.load_cert_chain(given["certificate"], given["key"])
        settings["ssl_context"] = context
    if "token" in given:
        settings["sasl_oauth_token_provider"] = _awaited_provider(given["token"])
    return settings


def _provider(token: str) -> object:
    from kafka.net.sasl.oauth import AbstractTokenProvider

    class Provider(AbstractTokenProvider):  # type: ignore[misc]
        def token(self) -> str:
            return token

    return Provider()


def _awaited_provider(token: str) -> object:
    from aiokafka.abc import AbstractTokenProvider

    class Provider(AbstractTokenProvider):  # type: ignore[misc]
        async def token(self) -> str:
            return token

    return Provider()
