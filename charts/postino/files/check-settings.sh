#!/usr/bin/env bash
# Fails if a role would not start with ROLE.toml, which is beside this script. Warnings are only printed.
# usage: check-settings.sh ROLE [PREFIX…]
# Each PREFIX begins the name of a variable from a Secret or ConfigMap. If one is missing, a failure proves nothing.
set -uo pipefail
role=$1
refuse() {
    printf '%s\n' "REFUSED: $1" "${@:2}"
    cat "${0%/*}/refused-rollback.txt" 2>/dev/null
    exit 1
}
version=$(postino --version)
if [[ $version == "postino 0."[1-5].* ]]; then
    refuse "the image has $version, but this chart needs 0.6.0 or later. Use the chart and the image of one release."
fi
if answer=$(POSTINO_CHECK_ROLES=$role postino config check --no-files "${0%/*}/$role.toml" 2>&1); then
    printf '%s\n' "$answer" | while IFS= read -r line; do
        case $line in
            "postino: warning:"*) echo "warning: $role:${line#*warning:}" ;;
            *) echo "ok: $role: $line" ;;
        esac
    done
    exit 0
fi
for prefix in "${@:2}"; do
    if [ -z "$(compgen -e -- "$prefix")" ]; then
        echo "warning: $role was not checked, because a Secret or ConfigMap of its variables is missing. Without it: $answer"
        exit 0
    fi
done
refuse "$role would not start: $answer" \
    "Nothing has changed. Correct the value under config in your values, or roll back to another revision."
