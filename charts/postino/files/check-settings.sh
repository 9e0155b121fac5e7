#!/usr/bin/env bash
# Fails if a role would not start with ROLE.toml, which is beside this script. Warnings are only printed.
# usage: check-settings.sh ROLE [PREFIX…]
# Each PREFIX begins the name of a variable from a Secret or ConfigMap. If one is missing, a failure proves nothing.
set -uo pipefail
role=$1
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
echo "REFUSED: $role would not start: $answer"
echo "Nothing has changed. Correct the value under config in your values, or roll back to another revision."
postino config readers >/dev/null 2>&1 ||
    echo "The image is older than the chart. Use the chart's version, or let image.tag begin with the image's, such as 0.4.0."
exit 1
