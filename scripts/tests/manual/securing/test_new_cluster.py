"""The procedure for a new cluster in deploy/docs/securing.md, run as it is written."""

import pytest

from tests.manual.securing import steps
from tests.manual.securing.application import Application
from tests.manual.securing.checks import check_secured, decoys
from tests.manual.securing.page import block


@pytest.mark.long
def test_the_cluster_serves_only_its_application(site):
    steps.create_certificates(site)
    for server in site.servers:
        steps.install_certificates_and_configure(server, "1. Configure the nodes")
    steps.format_and_start(site)
    site.brokers[0].run(block("3. Create topics, users and ACLs", "sh"))
    with Application(steps.create_user_and_acls(site)) as application:
        application.wait_for_progress("the clients have connected")
        check_secured(site)
        application.wait_for_progress("the checks")

    before, nodes = decoys(site), site.cluster.nodes
    for node in nodes:
        node.kill()
    for node in nodes:
        node.spawn()
    for node in nodes:
        node.wait_until_ready()
    assert decoys(site) == before, "the decoys changed when all nodes were killed"
