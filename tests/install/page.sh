# shellcheck shell=bash
# Runs the commands of deploy/docs/install.md as the page prints them. The caller sources mail.sh, sets $root (empty
# for this machine's own), and installs the unit.

page=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/deploy/docs/install.md

# page_commands SECTION: the lines of code below one "## " heading; for "", those of the whole page.
page_commands() {
    awk -v wanted="$1" '
        /^ *```/ { fenced = !fenced; next }
        !fenced && /^## / { section = substr($0, 4) }
        (fenced || /^(    |\t)/) && NF && (wanted == "" || section == wanted) {
            sub(/^[ \t]+/, "")
            if (sub(/\\$/, "")) printf "%s", $0; else print
        }' "$page"
}

# run_page SECTION: runs them in this shell, which "set -e" ends at the first failure.
run_page() {
    local lines line
    mapfile -t lines < <(page_commands "$1")
    [ ${#lines[@]} -gt 0 ] || fail "install.md has no commands in the section $1"
    for line in "${lines[@]}"; do
        echo "\$ $line"
        eval "$line"
    done
}

# Runs the unit's commands with its User, StateDirectory and AmbientCapabilities. Like systemd, it does not wait
# until the server is ready.
start_unit() {
    local command unit=${root?}/etc/systemd/system/postino.service
    local as_service=(env -i ${RUST_MIN_STACK:+"RUST_MIN_STACK=$RUST_MIN_STACK"} "$(command -v chroot)" "$root/"
        setpriv --reuid=postino --regid=postino --clear-groups
        --inh-caps=+net_bind_service --ambient-caps=+net_bind_service)
    [ -e "$unit" ] || unit=$root/usr/lib/systemd/system/postino.service
    chroot "$root/" install -d -m 700 -o postino -g postino "/var/lib/$(sed -n 's/^StateDirectory=//p' "$unit")"
    while read -r -a command; do
        "${as_service[@]}" "${command[@]}" >/dev/null
    done < <(sed -n 's/^ExecStartPre=-//p' "$unit")
    read -r -a command < <(sed -n 's/^ExecStart=//p' "$unit")
    start_server "$root/var/log/postino.log" "${as_service[@]}" "${command[@]}"
}

systemctl() {
    [ "$*" = "enable --now postino" ] || fail "no stand-in for: systemctl $*"
    start_unit
}

# printed_password FILE: the password in the output of "postino setup".
printed_password() {
    sed -n 's/^added .* with the password \([^ ]*\) .*/\1/p' "$1"
}
