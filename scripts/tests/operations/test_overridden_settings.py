"""Health names a setting of a broker's file that a stored value overrides, and stays healthy."""

import re
import shlex

from harness import millrace
from harness.health import wait_for_overridden_settings
from logins import SECRET_MARK

PASSWORD = "listener.name.plaintext.ssl.key.password"


def apply_remedy(cluster, message, value=""):
    command = re.search(r"`millrace (.*)`", message)[1].replace("VALUE", value)
    millrace(*shlex.split(command), "-b", cluster.bootstrap)


def test_an_overridden_setting_is_named_without_its_values_until_its_remedy_is_applied(cluster):
    [node] = cluster.start(settings={"log.retention.hours": 1, PASSWORD: f"{SECRET_MARK}-file"})
    wait_for_overridden_settings(cluster, 0)
    cluster.admin.alter_brokers({"log.retention.ms": 5000})
    cluster.admin.alter_broker(PASSWORD, f"{SECRET_MARK}-stored", node.id)

    password, retention = wait_for_overridden_settings(cluster, 2)
    assert password.startswith(f"the setting {PASSWORD} in the configuration of broker 1 ")
    assert SECRET_MARK not in password
    assert retention.startswith("the setting log.retention.hours in the configuration of broker 1 ")
    apply_remedy(cluster, password)
    apply_remedy(cluster, retention, "3600000")
    wait_for_overridden_settings(cluster, 0)
