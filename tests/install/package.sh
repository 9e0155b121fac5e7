#!/usr/bin/env bash
# The life of the Debian package in ROOT, from installation to purge. tests/install.sh runs this in new
# mount, network and PID namespaces. systemd does not run there: this script runs the unit's commands.
# usage: package.sh ROOT
set -euo pipefail
root=$1
# shellcheck source=tests/install/mail.sh
. "$(dirname "$0")/mail.sh"
unit=$root/usr/lib/systemd/system/postino.service
settings=$root/etc/postino/postino.toml
certificates=/var/lib/postino/certificates
address=you@example.org password=a-long-password

inside() { chroot "$root" "$@"; }
# The unit's User and AmbientCapabilities.
as_service=(chroot "$root" setpriv --reuid=postino --regid=postino --clear-groups
    --inh-caps=+net_bind_service --ambient-caps=+net_bind_service)
postino() {
    inside env POSTINO_CERTIFICATE=$certificates/admin.pem POSTINO_KEY=$certificates/admin.key \
        POSTINO_AUTHORITIES=$certificates/authority.pem postino "$@" --data /var/lib/postino
}

start_unit() {
    local command
    while read -r -a command; do
        "${as_service[@]}" "${command[@]}" >/dev/null
    done < <(sed -n 's/^ExecStartPre=-//p' "$unit")
    read -r -a command < <(sed -n 's/^ExecStart=//p' "$unit")
    start_server "$root/tmp/log" "${as_service[@]}" "${command[@]}"
    wait_for "ports.json" test -s "$root/var/lib/postino/ports.json"
}
is_ready() { curl -sf --noproxy '*' -o /dev/null http://127.0.0.1:2080/readyz; }

ip link set lo up
mount -t proc proc "$root/proc"
printf 'nameserver 127.0.0.1\n' >"$root/etc/resolv.conf"
export LC_ALL=C DEBIAN_FRONTEND=noninteractive
inside apt-get install -y -qq /tmp/postino.deb
[ -z "$(find "$root/etc/systemd" -name postino.service)" ] || fail "the package enabled the service"
[ -z "$(ss -Hltn)" ] || fail "the package started the service"
[ -z "$(inside dpkg --verify postino)" ] || fail "installed files differ from their checksums"
for file in man/man1/postino.1.gz man/man1/postino-account-add.1.gz bash-completion/completions/postino \
    zsh/vendor-completions/_postino fish/vendor_completions.d/postino.fish doc/postino/docs/install.md \
    doc/postino/docs/README.md doc/postino/docs/pictures/webmail.png; do
    [ -s "$root/usr/share/$file" ] || fail "/usr/share/$file is missing"
done

echo "# An edit." >>"$settings"
inside postino config check --config /etc/postino/postino.toml
start_unit
postino cluster init
wait_for "readiness" is_ready
postino domain add example.org
postino account add $address --password-stdin <<<$password
deliver 127.0.0.1:25 127.0.0.1:143 $address $password

inside dpkg --install /tmp/postino.deb
grep -q "An edit" "$settings" || fail "an upgrade replaced the settings"
has_message 127.0.0.1:143 $address $password || fail "an upgrade interrupted the service"
stop_server

inside dpkg --purge postino
[ ! -e "$settings" ] || fail "purge left the settings"
inside dpkg --install /tmp/postino.deb
start_unit
wait_for "the message from before the purge" has_message 127.0.0.1:143 $address $password
stop_server
