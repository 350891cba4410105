#!/usr/bin/env bash
# The init container: completes the chart's settings with those of this pod, and writes them to /mnt/shared/config.
set -euo pipefail
umask 077
chart=/etc/millrace/chart config=/mnt/shared/config volume=/var/lib/kafka/data

fail() {
    echo "$*" >&2
    exit 1
}

# The addresses on PORT of the first COUNT pods of a StatefulSet, separated by commas. With FIRST_ID, each is preceded by its node id.
addresses() {
    local stateful_set=$1 count=$2 port=$3 first_id=${4-} index list=
    for ((index = 0; index < count; index++)); do
        list+=,${first_id:+$((first_id + index))@}$stateful_set-$index.$stateful_set.$DOMAIN:$port
    done
    echo "${list#,}"
}

external_host() {
    local hosts
    mapfile -t hosts <"$chart/external-hosts"
    if [ -n "${hosts[ordinal]-}" ]; then
        echo "${hosts[ordinal]}"
    elif [ -n "$EXTERNAL_HOST" ]; then
        echo "${EXTERNAL_HOST//'{id}'/$id}"
    elif [ "$EXTERNAL_TYPE" = LoadBalancer ]; then
        millrace kubernetes load-balancer "$NAMESPACE" "$POD-external"
    else
        echo "$NODE_IP"
    fi
}

stateful_set=${POD%-*} ordinal=${POD##*-}
host=$POD.$stateful_set.$DOMAIN
if [ "$stateful_set" != "$BROKERS" ]; then
    roles=controller id=$((FIRST_CONTROLLER_ID + ordinal))
elif [ "$stateful_set" = "$CONTROLLERS" ] && ((ordinal < CONTROLLER_COUNT)); then
    roles=broker,controller id=$ordinal
else
    roles=broker id=$ordinal
fi

# With other roles, the node would leave its quorum without notice or start a second one.
if [ ! -s $volume/roles ] || [ ! -e $volume/logs/meta.properties ]; then
    echo $roles >$volume/roles
elif [ "$(<$volume/roles)" != $roles ]; then
    fail "The volume belongs to a node with process.roles=$(<$volume/roles), not $roles: restore controllers.dedicated and controllers.count."
fi

settings=("node.id=$id" "process.roles=$roles")
listeners=() advertised=()
if [[ $roles = broker* ]]; then
    listeners+=("$CLIENT_LISTENER://:9092" INTERNAL://:9095)
    advertised+=("$CLIENT_LISTENER://$host:9092" "INTERNAL://$host:9095")
    if [ -n "${EXTERNAL_TYPE-}" ]; then
        external=$(external_host)
        [[ $external != *:* ]] || external=[$external]
        [ "$EXTERNAL_TYPE" != NodePort ] || EXTERNAL_PORT=$((EXTERNAL_PORT + ordinal))
        listeners+=(EXTERNAL://:9094)
        advertised+=("EXTERNAL://$external:$EXTERNAL_PORT")
    fi
    if [ -n "${RACK_LABEL-}" ]; then
        # RACK is defined, and may be empty, if the rack is a label of the pod.
        [ -v RACK ] || RACK=$(millrace kubernetes node-label "$NODE" "$RACK_LABEL")
        [ -n "$RACK" ] || fail "The pod has no label $RACK_LABEL: set rack.from=node to read it from the node."
        settings+=("broker.rack=$RACK")
    fi
fi
if [[ $roles = *controller ]]; then
    listeners+=(CONTROLLER://:9093)
    advertised+=("CONTROLLER://$host:9093")
fi
settings+=("listeners=$(IFS=, && echo "${listeners[*]}")" "advertised.listeners=$(IFS=, && echo "${advertised[*]}")")
if [ "$QUORUM" = static ]; then
    settings+=("controller.quorum.voters=$(addresses "$CONTROLLERS" "$CONTROLLER_COUNT" 9093 "$FIRST_CONTROLLER_ID")")
else
    settings+=("controller.quorum.bootstrap.servers=$(addresses "$CONTROLLERS" "$CONTROLLER_COUNT" 9093)")
fi
printf '%s\n' "$(<"$chart/${roles/,/-}.properties")" "${settings[@]}" >$config/server.properties

broker_count=$(<$chart/broker-count)
printf '%s\n' "$(<$chart/client.properties)" "bootstrap.servers=$(addresses "$BROKERS" $((broker_count < 3 ? broker_count : 3)) 9092)" \
    >$config/client.properties
printf '%s\n' "--address=$host:9644" "--controllers=$(addresses "$CONTROLLERS" "$CONTROLLER_COUNT" 9644)" \
    "--brokers=$(addresses "$BROKERS" "$broker_count" 9644)" >$config/discover-options

if [ -n "${SASL_USER-}" ]; then
    [ -s "/etc/millrace/users/$SASL_USER" ] || fail "The Secret of sasl.secretName has no password for $SASL_USER, which is sasl.nodeUser."
    # The rule of `millrace storage format`: no byte-order mark, and a single line without its line end.
    password=$(<"/etc/millrace/users/$SASL_USER")
    [[ $password != $'\xff\xfe'* && $password != $'\xfe\xff'* ]] || fail "The password of $SASL_USER is UTF-16; save it as UTF-8."
    password=${password#$'\xef\xbb\xbf'}
    filled=$(printf '%s\n' "${password//$'\r'/$'\n'}" | grep -av '^[[:space:]]*$' || true)
    [[ $filled == *$'\n'* ]] || password=$filled
    password=${password//'\'/'\\'}
    password=${password//'"'/'\"'}
    password=${password//$'\n'/'\n'}
    password=${password//$'\r'/'\r'}
    printf 'org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";' "$SASL_USER" "$password" >$config/jaas
fi
