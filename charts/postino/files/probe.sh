#!/usr/bin/env bash
# Runs `postino probe` at the first store that answers.
#
# STORES     the stores' gRPC endpoints, separated by spaces
# ARGUMENTS  those of `postino probe`, separated by spaces
# PATIENCE   seconds to wait for a store: a network policy may reject a new pod at first [60]
set -uo pipefail
read -r -a arguments <<<"${ARGUMENTS:?}"

while :; do
    for store in ${STORES:?}; do
        if answer=$(postino cluster status --json --endpoint "$store" 2>&1) &&
            grep -q '"cluster": "[^"]' <<<"$answer"; then
            exec postino probe --endpoint "$store" "${arguments[@]}"
        fi
    done
    [ $SECONDS -lt "${PATIENCE:-60}" ] || break
    sleep 1
done
echo "FAILED: no member of a cluster answers. The last answer: $answer"
exit 1
