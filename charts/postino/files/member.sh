# shellcheck shell=bash
# Sets "member" to the first of STORES that belongs to a cluster, or to nothing. A standby is no member.
# Also sets "answer" to the last answer, and "silent" to the error of a store that did not answer.
#
# Without a member, it retries for up to PATIENCE seconds:
#   --wait-for-answers  until all stores answer: a network policy may reject a new pod at first
#   --wait-for-cluster  also after that
find_member() {
    local store
    while :; do
        member='' silent=''
        for store in ${STORES:?}; do
            if ! answer=$(postino cluster status --json --endpoint "$store" 2>&1); then
                silent="$store does not answer: $answer"
            elif [[ $answer == *'"cluster": "'[!\"]* ]]; then
                # shellcheck disable=SC2034 # The caller reads it.
                member=$store
                return 0
            fi
        done
        [ -n "$silent" ] || [ "$1" = --wait-for-cluster ] || return 0
        [ $SECONDS -lt "${PATIENCE:-60}" ] || return 0
        sleep 1
    done
}
