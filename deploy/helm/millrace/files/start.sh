#!/usr/bin/env bash
# The node's container: formats an empty volume, and starts the node.
set -euo pipefail
config=/mnt/shared/config volume=/var/lib/kafka/data

# Process 1 ignores SIGTERM unless it has a handler, and bash runs the handler at once only during `wait`.
trap 'exit 143' TERM
interruptibly() {
    "$@" &
    wait $!
}

[ ! -e $volume/maintenance ] || echo "Not starting the node until $volume/maintenance is removed."
while [ -e $volume/maintenance ]; do interruptibly sleep 1; done

if [ ! -e $volume/logs/meta.properties ]; then
    options=()
    [ -z "${SASL_MECHANISM-}" ] || options+=("--add-scram-from=$SASL_MECHANISM=/etc/millrace/users")
    mapfile -t members <$config/discover-options
    [ "$QUORUM" = dynamic ] || members+=(--static-quorum)
    interruptibly millrace kubernetes discover "${members[@]}" >$config/decision
    if [ "$(<$config/decision)" = create ]; then
        echo "Creating the cluster $CLUSTER_ID."
        [ "$QUORUM" = static ] || options+=(--standalone)
    else
        echo "Joining the cluster $CLUSTER_ID."
        [ "$QUORUM" = static ] || options+=(--no-initial-controllers)
    fi
    millrace storage format "${options[@]}"
fi
exec /etc/kafka/docker/run
