#!/usr/bin/env bash
# Runs `postino probe` at the first store that answers.
#
# STORES     the stores' gRPC endpoints, separated by spaces
# ARGUMENTS  those of `postino probe`, separated by spaces
# PATIENCE   seconds to wait for a store: a network policy may reject a new pod at first [60]
set -uo pipefail
read -r -a arguments <<<"${ARGUMENTS:?}"

# shellcheck source=charts/postino/files/member.sh
source "${BASH_SOURCE[0]%/*}/member.sh"
find_member --wait-for-cluster
[ -z "$member" ] || exec postino probe --endpoint "$member" "${arguments[@]}"
echo "FAILED: no member of a cluster answers. The last answer: $answer"
exit 1
