"""Tokens and JSON web keys get the same principal, or a rejection, from Apache Kafka and Millrace.

Each is one broker with a listener for each configuration, and the same clients connect to both."""

import dataclasses

import pytest

from harness import KafkaNode, Node
from tests.security import key_cases, token_cases
from tests.security.format_cases import Files
from tests.security.format_comparison import TESTED, Result, check, listener_settings, principals
from tests.security.token_cases import ALLOWED_URLS


def results_of(cluster, listeners):
    node = cluster.add()
    tested = [(f"{TESTED}{number}", cluster.reserve_port(), listener) for number, listener in enumerate(listeners)]
    urls = [listener.properties[ALLOWED_URLS] for listener in listeners if listener.properties]
    node.jvm_options.append(f"-D{ALLOWED_URLS}={','.join(urls)}")
    cluster.start(settings=listener_settings(node.port, tested, node.controller_port))
    found = [principals(port, listener) for _, port, listener in tested]
    node.kill()
    log = node.log.read_text(errors="replace")
    return [Result(each, log) for each in found]


@pytest.mark.long
def test_tokens_and_keys_are_validated_as_by_kafka(new_cluster, directory):
    files = Files(directory / "files")
    tokens, keys = token_cases.tokens(files), key_cases.keys(files)
    # Without the waiver of the audience Kafka does not start. Millrace warns, and rejects tokens with an audience.
    waived = next(listener for listener in tokens if token_cases.WAIVERS.keys() <= listener.settings.keys())
    settings = {name: value for name, value in waived.settings.items() if not name.endswith("unverified.audience")}
    not_waived = dataclasses.replace(waived, settings=settings)

    *millrace, without_waivers = results_of(new_cluster(node_type=Node), [*tokens, *keys, not_waived])
    assert without_waivers.principals[:2] == [None, "alice"]
    log = without_waivers.log
    warnings = [line for line in log.splitlines() if "sasl.oauthbearer.expected.audience is not set" in line]
    assert len(warnings) == 1, "only the listener without the waiver needs a warning"
    for skipped_key in ("Ed448", "RSA of 1024 bits"):
        assert f'kid="{skipped_key}"' in log

    kafka = results_of(new_cluster(node_type=KafkaNode), [*tokens, *keys])
    first_key = len(tokens)
    check(tokens, kafka[:first_key], millrace[:first_key], by_listener=False)
    check(keys, kafka[first_key:], millrace[first_key:], by_listener=False)
