#!/usr/bin/env bash
# The Job before an upgrade: starts a node whose quorum does not exist. It serves HTTP once it has accepted its settings,
# certificates and credentials.
set -euo pipefail
settings=/mnt/shared/config/server.properties

voters=2147483647@127.0.0.1:1
if grep -q '^process.roles=.*controller' $settings; then
    voters+=,$(sed -n 's/^node.id=//p' $settings)@127.0.0.1:9093
fi
/etc/kafka/docker/run --override "controller.quorum.voters=$voters" --override controller.quorum.bootstrap.servers= \
    --override controller.quorum.auto.join.enable=false &

is_serving() (
    exec 3<>/dev/tcp/127.0.0.1/9644 && printf 'GET /healthz HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.. 200' <&3
)
until is_serving 2>/dev/null; do
    kill -0 $! 2>/dev/null || { echo "The node does not start with the new values, so the upgrade has changed nothing." >&2; exit 1; }
    sleep 0.2
done
