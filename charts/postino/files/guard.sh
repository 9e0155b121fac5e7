#!/usr/bin/env bash
# What `helm upgrade` and `helm rollback` run before they change anything: refuses what would harm the
# cluster. It is the build of the revision that is to come, and knows its settings.
#
# STORES   the gRPC endpoints of that revision's stores, separated by spaces
# BACK     yes: it is an earlier revision. That is often the repair, so only a known harm stops it.
# REPAIR   the number of the next revision. A refused upgrade uses up its own.
# REFUSED_ROLLBACK  what to print after refusing a rollback
# WHEN_SCALED  Delete: a store pod that is removed loses its volume
# PATIENCE seconds for a store to answer, and again for the cluster to get well: leads move, and machines are busy [60]
set -uo pipefail
refuse() {
    echo "REFUSED: $*"
    if [ "${BACK:-}" = yes ]; then
        echo "${REFUSED_ROLLBACK:-}"
    elif (BACK=yes WHEN_SCALED='' refuse_known_harm) >/dev/null; then
        echo "If this upgrade is the repair, repeat it with --set store.repairRevision=${REPAIR:?}"
    fi
    exit 1
}

# shellcheck source=charts/postino/files/member.sh
source "${BASH_SOURCE[0]%/*}/member.sh"

# Pods that are taken away take their votes with them. "answer" is that of `upgrade check --json`.
check_members() {
    for node in $(awk '$1 == "\"endpoint\":" { gsub(/[",]/, "", $2); print $2 }' <<<"$answer"); do
        [[ " $STORES " == *" $node "* ]] ||
            refuse "$node would be removed, but is a member of the cluster. First run postino cluster drain and postino cluster remove for its node"
    done
    echo "ok: the cluster is ready for this revision"
}

upgrade() {
    find_member --wait-for-answers
    if [ -z "$member" ]; then
        [ -z "$silent" ] || refuse "no member of the cluster answers; $silent"
        echo "ok: there is no cluster yet"
        return
    fi
    # The templates miss this if the image is named by its digest.
    if [[ $(postino upgrade check --json --endpoint "$member" 2>/dev/null) == *'"version": "0.'[1-5].* ]]; then
        echo "REFUSED: a rolling upgrade needs 0.6.0 or later on every store. Take a backup, and stop all pods first:"
        echo "see \"Upgrade without rolling\" in deploy/reference/helm.md."
        exit 1
    fi
    SECONDS=0
    until answer=$(postino upgrade check --json --endpoint "$member" 2>/dev/null); do
        if [ $SECONDS -ge "${PATIENCE:-60}" ]; then
            why="the cluster is not ready for this revision"$'\n'"$(postino upgrade check --endpoint "$member" 2>&1)"
            [[ $answer == *'below feature level'* ]] || refuse "$why"
            # No repair: the first new store would never get ready.
            echo "REFUSED: $why"
            exit 1
        fi
        sleep 1
    done
    check_members
}

refuse_known_harm() {
    read -r -a arguments <<<"${STORES:?}"
    [ "${WHEN_SCALED:-}" != Delete ] || arguments+=(--require-quorum)
    postino upgrade check-rollback "${arguments[@]}" 2>&1 || refuse "this rollback could harm the cluster"
}

if [ "${BACK:-}" = yes ]; then
    refuse_known_harm
else
    upgrade
fi
