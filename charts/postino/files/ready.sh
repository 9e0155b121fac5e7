#!/usr/bin/env bash
# The readiness probe of a store pod: /readyz, with one exception. Kubernetes replaces the next pod only when this one
# is ready, which needs a quorum. So a pod that a rollback has repaired also passes while two other stores do not serve.
#
# usage: ready.sh PORT REPAIR IDENTITY READY
#   PORT      the HTTP port of the stores
#   REPAIR    a file with the number of stores; it exists if this pod's revision is the target of a rollback or repair
#   IDENTITY  a file that exists if this store belongs to a cluster
#   READY     the DNS name of the store pods that are ready
set -u
port=$1 repair=$2 identity=$3 ready=$4

# Sets "code" to the HTTP status at an address, and "page" to the response. Fails the probe if there is none.
ask() {
    exec 3<>"/dev/tcp/$1/$port" || exit 1
    printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
    read -r -t 30 _ code _ <&3 || exit 1
    read -r -t 30 -d '' page <&3
}

ask "${POD_IP:?}"
[ "$code" != 200 ] || exit 0
echo "${page#*$'\r\n\r\n'}"
# No pod waits for pod 0. It stays unready, so that `helm --wait` and the upgrade checks see the outage.
[[ -e $repair && -e $identity && ${POD_NAME:?} != *-0 ]] || exit 1

# A DNS outage gives neither NXDOMAIN nor addresses.
found=$(nslookup "$ready" 2>&1)
addresses=$(awk '$1 == "Name:" { named = 1 } named && $1 == "Address:" { print $2 }' <<<"$found")
[[ -n $addresses || $found == *NXDOMAIN* ]] || exit 1
# A leader that has lost its quorum still answers 200, so a larger cluster may have some.
serving=0 stores=$(<"$repair")
for address in $addresses; do
    ask "$address"
    [ "$code" = 503 ] || serving=$((serving + 1))
done
((serving == 0 || stores - 1 - serving >= 2))
