#!/usr/bin/env bash
# What `helm upgrade` and `helm rollback` run before they change anything: refuses what would harm the
# cluster. It is the build of the revision that is to come, and knows its settings.
#
# STORES   the gRPC endpoints of that revision's stores, separated by spaces
# BACK     yes: it is an earlier revision. That is often the repair, so the cluster need not be well.
# PATIENCE seconds for a store to answer, and again for the cluster to get well: leads move, and machines are busy [60]
set -uo pipefail
refuse() {
    echo "REFUSED: $*"
    echo "To skip this check: --no-hooks"
    exit 1
}

# shellcheck source=charts/postino/files/member.sh
source "${BASH_SOURCE[0]%/*}/member.sh"
find_member --wait-for-answers
if [ -z "$member" ]; then
    [ -z "$silent" ] || refuse "no member of the cluster answers; $silent"
    echo "ok: there is no cluster yet"
    exit 0
fi

# Whether the cluster can take this build; "answer" names the nodes that belong to it.
takes_it() {
    answer=$(postino upgrade check --json --endpoint "$member" 2>/dev/null) && return
    # No repair is a build that does not know what is on the disks: "beyond this build", "too low for this build".
    [ "${BACK:-}" = yes ] && grep -q '"order":' <<<"$answer" && ! grep -q ' this build"' <<<"$answer"
}
SECONDS=0
until takes_it; do
    [ $SECONDS -lt "${PATIENCE:-60}" ] ||
        refuse "the cluster is not ready for this revision"$'\n'"$(postino upgrade check --endpoint "$member" 2>&1)"
    sleep 1
done

# Pods that are taken away take their votes with them.
for node in $(awk '$1 == "\"endpoint\":" { gsub(/[",]/, "", $2); print $2 }' <<<"$answer"); do
    [[ " $STORES " == *" $node "* ]] ||
        refuse "$node would be removed, but is a member of the cluster. First run postino cluster drain and postino cluster remove for its node"
done
echo "ok: the cluster is ready for this revision"
