#!/usr/bin/env bash
# Lets Helm share spec.replicas with autoscalers and `kubectl scale`. templates/_replicas.tpl has the reasons.
#
# EVENT      pre-upgrade, pre-rollback or post-rollback
# WORKLOADS  such as "statefulsets/a deployments/b=1". With "=N", an autoscaler sets the count, but Helm may write N.
# REMEDY     what to print if the API server cannot be used. Empty: only warn.
# ACCOUNT    the directory with the files token, ca.crt and namespace
# PATIENCE   seconds for a new network policy and role to take effect [60]
set -uo pipefail
note=postino/replicas-before-rollback

# request METHOD PATH [BODY]: sets "answer", and fails unless the status is 200. A body in [] is a JSON patch.
request() {
    local host=${KUBERNETES_SERVICE_HOST:?} body=${3:-} type=merge-patch
    [[ $host != *:* ]] || host="[$host]"
    [[ $body != \[* ]] || type=json-patch
    answer=$(printf '%s\r\n' "$1 /apis/apps/v1/namespaces/$(<"$ACCOUNT/namespace")/$2 HTTP/1.0" \
        "Host: kubernetes.default.svc" "Authorization: Bearer $(<"$ACCOUNT/token")" \
        "Content-Type: application/$type+json" "Content-Length: $((${#body} + 2))" "" "$body" |
        timeout 10 openssl s_client -quiet -verify_quiet -verify_return_error -CAfile "$ACCOUNT/ca.crt" -no-CApath -no-CAstore \
            -servername kubernetes.default.svc -verify_hostname kubernetes.default.svc \
            -connect "$host:${KUBERNETES_SERVICE_PORT:?}" 2>&1)
    [[ $answer == HTTP/1.?\ 200* ]]
}

missing() { [[ $answer == HTTP/1.?\ 404* ]]; }

# Prints the index of an entry in the managedFields of "answer" that owns spec.replicas, or fails.
owner() {
    local index=0 rest=$answer entry
    while [[ $rest == *'"operation":"'* ]]; do
        rest=${rest#*'"operation":"'}
        entry=${rest%%'"operation":"'*}
        [[ ${entry%%'"f:status":'*} != *'"f:spec":'*'"f:replicas":'* ]] || { echo $index; return; }
        index=$((index + 1))
    done
    return 1
}

# Leaves spec.replicas as it is, but without an owner.
disown_count() {
    local index
    request GET "$1" || { missing; return; }
    while index=$(owner); do
        request PATCH "$1" '[{"op":"remove","path":"/metadata/managedFields/'"$index"'/fieldsV1/f:spec/f:replicas"}]' || return
    done
}

# Sets "count". A Scale omits a count of zero.
read_count() {
    request GET "$1/scale" || return
    count=0
    [[ ! $answer =~ \"spec\":\{\"replicas\":([0-9]+) ]] || count=${BASH_REMATCH[1]}
}

note_count() {
    read_count "$1" || { missing; return; }
    request PATCH "$1" '{"metadata":{"annotations":{"'$note'":"'"$count"'"}}}'
}

# restore_count WORKLOAD WRITTEN: any other count than the one that Helm has written is the autoscaler's, and stays.
restore_count() {
    local before
    request GET "$1" || return
    [[ $answer =~ \"$note\":\"([0-9]+)\" ]] || return 0
    before=${BASH_REMATCH[1]}
    read_count "$1" || return
    if [ "$count" = "$2" ] && [ "$count" != "$before" ]; then
        request PATCH "$1/scale" '{"spec":{"replicas":'"$before"'}}' || return
    fi
    request PATCH "$1" '{"metadata":{"annotations":{"'$note'":null}}}'
}

# handle WORKLOAD [WRITTEN]
handle() {
    case ${EVENT:?} in
        pre-upgrade) disown_count "$1" ;;
        pre-rollback) disown_count "$1" && { [ -z "${2:-}" ] || note_count "$1"; } ;;
        post-rollback) [ -z "${2:-}" ] || restore_count "$1" "$2" ;;
    esac
}

give_up() {
    if [ -z "${REMEDY:-}" ]; then
        echo "warning: an autoscaled tier may have another number of pods until its autoscaler acts: $1"
        exit 0
    fi
    printf 'REFUSED: %s\n%s\n' "$1" "$REMEDY"
    exit 1
}

command -v openssl >/dev/null || give_up "this hook needs the image of Postino 0.7.0 or later"
for workload in ${WORKLOADS:?}; do
    IFS='=' read -r path written <<<"$workload"
    until handle "$path" "$written"; do
        [ $SECONDS -lt "${PATIENCE:-60}" ] || give_up "the request for $path to the API server failed: ${answer:-timeout}"
        sleep 1
    done
done
