"""A broker whose bootstrap address is a load balancer continues at the active controller's own address."""

import contextlib
import select
import socket
import socketserver
import threading

import pytest

from harness import BROKER, MIB, run, wait_until


class Balancer(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


@pytest.mark.long
@pytest.mark.isolated
def test_a_broker_leaves_the_balancer_once_it_knows_the_active_controller(cluster):
    [controller] = cluster.start(dynamic_quorum=True)
    connections = []

    class Forward(socketserver.BaseRequestHandler):
        def handle(self):
            connections.append(self.request)
            with (
                contextlib.suppress(OSError),
                socket.create_connection((controller.host, controller.controller_port)) as target,
            ):
                peers = {self.request: target, target: self.request}
                while data := (source := select.select(list(peers), [], [])[0][0]).recv(MIB):
                    peers[source].sendall(data)

    port = cluster.reserve_port()
    with Balancer(("127.0.0.1", port), Forward) as balancer:
        threading.Thread(target=balancer.serve_forever, daemon=True).start()
        try:
            cluster.add(BROKER, settings={"controller.quorum.bootstrap.servers": f"127.0.0.1:{port}"})
            cluster.start()
            at_startup = len(connections)

            def reconnects_through_the_balancer():
                if len(connections) > at_startup:
                    return True
                run("ss", "--kill", "--tcp", "dst", controller.controller_address)
                return False

            wait_until(reconnects_through_the_balancer, "a reset sends the broker to the balancer", backoff=1)
            wait_until(lambda: all(each.fileno() < 0 for each in connections), "no connection uses the balancer")
        finally:
            balancer.shutdown()
