#!/usr/bin/env bash
# Runs `postino archive verify`. The first member of the cluster that answers records the result.
#
# STORES     the stores' gRPC endpoints, separated by spaces
# ARCHIVE    a directory or s3://BUCKET/PREFIX
# KEY_FILES  the master keys, separated by spaces; the current one is first
# PATIENCE   seconds to wait for a store: a network policy may reject a new pod at first [60]
set -uo pipefail

arguments=("${ARCHIVE:?}") flag=--key-file
for file in ${KEY_FILES:-}; do
    arguments+=("$flag" "$file")
    flag=--previous-key-file
done

# shellcheck source=charts/postino/files/member.sh
source "${BASH_SOURCE[0]%/*}/member.sh"
find_member --wait-for-cluster
[ -z "$member" ] || exec postino archive verify "${arguments[@]}" --endpoint "$member"
echo "no member of a cluster answers, so the result cannot be recorded. The last answer: $answer" >&2
exec postino archive verify "${arguments[@]}"
