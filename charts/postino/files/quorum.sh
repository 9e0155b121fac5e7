#!/usr/bin/env bash
# The preStop hook of a store pod: waits until no shard needs this node for its quorum. With podManagementPolicy
# Parallel, Kubernetes deletes a pod for a rollout even while another one is down (kubernetes#96218).
#
# usage: quorum.sh SETTLE LIMIT READY LOG [TIMEOUT]
#   SETTLE   seconds for which stopping must have been safe: another pod may be about to stop
#   LIMIT    seconds after which the node stops anyway
#   READY    the DNS name of the store pods that are ready and not terminating
#   LOG      where to report; Kubernetes discards the output of a hook
#   TIMEOUT  seconds after which the node stops if the cluster does not answer, or if READY has no pods [30]
set -uo pipefail
settle=$1 limit=$2 ready=$3 log=$4 timeout=${5:-30}

say() { echo "preStop: $*" >>"$log"; }

# Reads `cluster status --json`. Prints the number of shards that need this node, and then what is wrong with their
# other voters. Prints nothing without an overview.
needed() {
    awk '
        function is_well(id) { return health[id] == "up" || health[id] == "full" }
        # The replica acknowledges writes now, however badly.
        function works(shard, n) {
            return !fault[shard, n] && health[node[shard, n]] !~ /^(down|stopping|hung_disk|old_volume|unreachable)?$/
        }
        function blame(id, what) {
            if (!(id in blamed)) blamed[id] = "; node " id (name[id] == "" ? "" : " (" name[id] ")") ": " what
        }
        /^  "/ { section = $1 }
        # Strings keep their JSON escapes, so they contain no line break.
        {
            key = $1; gsub(/[":,]/, "", key)
            value = $0; sub(/^[^:]*: "?/, "", value); sub(/"?,?$/, "", value)
            field[key] = value
        }
        section ~ /identity/ && key == "node" { self = value }
        section ~ /nodes/ && /^    [}]/ {
            id = ids[++nodes] = field["node"]
            health[id] = field["health"]; name[id] = field["name"]; cause[id] = field["cause"]
        }
        section ~ /shards/ && /^    [{]/ { shards++ }
        section ~ /shards/ && /^        [}]/ && field["voter"] == "true" {
            n = ++voters[shards]
            node[shards, n] = field["node"]
            fault[shards, n] = field["halted"] != "" ? "halted" : field["stalled"] == "true" ? "stalled" : ""
            # The same limit as in `postino upgrade check`.
            current[shards, n] = (field["lag"] + 0 <= 1000)
        }
        END {
            if (!shards) exit
            for (shard = 1; shard <= shards; shard++) {
                own = alive = others = cut = 0
                for (n = 1; n <= voters[shard]; n++) {
                    id = node[shard, n]
                    alive += works(shard, n)
                    fit = works(shard, n) && current[shard, n]
                    if (id == self) own = works(shard, n)
                    else if (is_well(self) || is_well(id)) others += (fit && is_well(id))
                    # A restart is the cure for an unhealthy node, so two of them must not wait for each other.
                    # The other end of a broken link catches up once this node has given up its leadership.
                    else if (health[self] == "link_down" && health[id] == "link_down") cut += (fault[shard, n] != "halted")
                    else if (health[id] ~ /^(link_down|clients_cut_off)$/) cut += fit
                    else others += fit
                }
                # Two nodes that are cut off may not reach each other, or leave no leader that clients reach.
                others += (cut > 0)
                quorum = int(voters[shard] / 2) + 1
                # Waiting helps neither a shard without a quorum, nor one that needs all of its voters.
                if (!own || voters[shard] <= quorum || alive < quorum || others >= quorum) continue
                count++
                for (n = 1; n <= voters[shard]; n++) {
                    id = node[shard, n]
                    if (id == self) continue
                    if (!is_well(id)) blame(id, health[id] (cause[id] == "" ? "" : ", " cause[id]))
                    else if (fault[shard, n]) blame(id, "a replica is " fault[shard, n])
                    else if (!current[shard, n]) blame(id, "a replica lags")
                }
            }
            for (n = 1; n <= nodes; n++) why = why blamed[ids[n]]
            print count + 0, why
        }'
}

# The last times at which stopping was unsafe, the cluster answered, and another store pod was staying.
unsafe=0 answered=0 staying=0 reported=
while :; do
    answer=$(postino cluster status --json | needed)
    shards=${answer%% *} why=${answer#* }
    case $shards in
        "")
            unsafe=$SECONDS
            if [ $((SECONDS - answered)) -ge "$timeout" ]; then
                say "stopping: the cluster does not answer"
                exit 0
            fi ;;
        0)
            answered=$SECONDS staying=$SECONDS
            [ $((SECONDS - unsafe)) -lt "$settle" ] || exit 0 ;;
        *)
            [ -n "$reported" ] || say "waiting up to $limit s: $shards shards would lose quorum without this node$why"
            answered=$SECONDS unsafe=$SECONDS reported=yes
            # As after `helm uninstall`, or scaling to zero. A DNS outage gives no NXDOMAIN.
            if [[ $(nslookup "$ready" 2>&1) != *NXDOMAIN* ]]; then
                staying=$SECONDS
            elif [ $((SECONDS - staying)) -ge "$timeout" ]; then
                say "stopping: no other store pod keeps running"
                exit 0
            fi ;;
    esac
    if [ $SECONDS -ge "$limit" ]; then
        say "stopping: store.quorumWaitSeconds has passed"
        exit 0
    fi
    sleep 1
done
