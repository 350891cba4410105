"""The steps of deploy/docs/securing.md that both procedures have."""

from harness import acls
from tests.manual.securing.application import GROUP
from tests.manual.securing.checks import connect_as_node
from tests.manual.securing.page import block, blocks


def create_certificates(site):
    site.outside.run(block("Create the certificates", "sh"))


def install_certificates_and_configure(server, heading):
    for name in ("ca.pem", f"node{server.number}.pem"):
        server.site.outside.copy_to(server, name)
    server.run(block("Install the certificates", "sh"))
    server.configure(block("Common settings", "properties") + block(heading, "properties"))


def format_and_start(site, controller_port=9096):
    generate_ids, on_each_node = blocks("2. Format and start the nodes", "sh")
    first, *others = site.servers
    first.run(generate_ids.replace(":9096", f":{controller_port}"))
    for server in others:
        first.copy_to(server, "cluster.env")
    for server in site.servers:
        server.follow(on_each_node)


def create_user_and_acls(site):
    """Returns the settings of the application's clients."""
    site.brokers[0].run(block("Create users and ACLs", "sh"))
    for server in site.brokers:  # a script can be faster than the replication of the last ACL
        with connect_as_node(server) as admin:
            acls.wait_for(admin, acls.Acl("User:shop", acls.Operation.READ, acls.ResourceType.GROUP, GROUP))
    _, librdkafka = blocks("Connect the clients", "properties")
    settings = site.outside.settings(librdkafka)
    return settings | {"ssl.ca.location": str(site.outside.home / settings["ssl.ca.location"])}
