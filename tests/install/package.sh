#!/usr/bin/env bash
# The life of the Debian package in ROOT, from installation to purge. tests/install.sh runs this in new
# mount, network and PID namespaces. systemd does not run there: page.sh runs the unit's commands.
# usage: package.sh ROOT
set -euo pipefail
root=$1
# shellcheck source=tests/install/mail.sh
. "$(dirname "$0")/mail.sh"
# shellcheck source=tests/install/page.sh
. "$(dirname "$0")/page.sh"
settings=$root/etc/postino/postino.toml
address=you@example.org

inside() { chroot "$root" "$@"; }
postino() { inside postino "$@"; }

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
    doc/postino/docs/README.md doc/postino/reference/README.md doc/postino/docs/pictures/webmail.png \
    postino/alerts.yaml; do
    [ -s "$root/usr/share/$file" ] || fail "/usr/share/$file is missing"
done

echo "# An edit." >>"$settings"
run_page "One machine, with systemd" >"$root/tmp/page"
password=$(printed_password "$root/tmp/page")
deliver 127.0.0.1:25 127.0.0.1:143 $address "$password"

inside dpkg --install /tmp/postino.deb
grep -q "An edit" "$settings" || fail "an upgrade replaced the settings"
has_message 127.0.0.1:143 $address "$password" || fail "an upgrade interrupted the service"
stop_server

inside dpkg --purge postino
[ ! -e "$settings" ] || fail "purge left the settings"
inside dpkg --install /tmp/postino.deb
start_unit
wait_for "the message from before the purge" has_message 127.0.0.1:143 $address "$password"
stop_server
