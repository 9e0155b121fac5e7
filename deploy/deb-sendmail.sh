#!/usr/bin/env bash
# Builds the Debian package postino-sendmail, which makes Postino the host's sendmail, and prints its path.
# usage: deb-sendmail.sh [--output DIR]      [default: the current directory]
# $DEB_MAINTAINER sets the Maintainer field.
set -euo pipefail
umask 022
here=$(cd "$(dirname "$0")" && pwd)

output=.
case $#:${1:-} in
    0:) ;;
    2:--output) output=$2 ;;
    *) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 2 ;;
esac
version=$(sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"$/\1/p' "$here/../Cargo.toml")
version=${version/-/\~}

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
mkdir -p "$root"/{DEBIAN,usr/{bin,sbin,lib},etc/cron.d,var/spool}
for link in sbin/sendmail lib/sendmail bin/mailq bin/newaliases; do
    ln -s ../bin/postino "$root/usr/$link"
done
# Every user can add a message, and none can list or remove those of others.
mkdir -m 1733 "$root/var/spool/postino"
install -D -m 644 "$here/sendmail.toml" "$root/etc/postino/sendmail.toml"
install -D -m 644 "$here/../LICENSE" "$root/usr/share/doc/postino-sendmail/copyright"
cat >"$root/etc/cron.d/postino-sendmail" <<'TEXT'
# Sends the messages that were spooled while no server was reachable.
*/5 * * * * root [ ! -x /usr/bin/postino ] || /usr/bin/postino sendmail -q 2>&1 | logger -e -p mail.warning -t postino
TEXT
printf '%s\n' /etc/postino/sendmail.toml /etc/cron.d/postino-sendmail >"$root/DEBIAN/conffiles"
cat >"$root/DEBIAN/control" <<TEXT
Package: postino-sendmail
Version: $version
Architecture: all
Maintainer: ${DEB_MAINTAINER:-Postino maintainers <maintainers@postino.invalid>}
Depends: postino (>= $version), cron | cron-daemon
Provides: mail-transport-agent
Conflicts: mail-transport-agent
Replaces: mail-transport-agent
Section: mail
Priority: optional
Description: sendmail command that submits to Postino
 Lets cron, mailx, PHP and other local programs send mail through a Postino
 server on this or another machine.
TEXT

mkdir -p "$output"
package=$output/postino-sendmail_${version}_all.deb
dpkg-deb --root-owner-group -Zgzip --build "$root" "$package" >&2
echo "$package"
