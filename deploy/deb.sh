#!/usr/bin/env bash
# Builds the Debian package and prints its path.
# usage: deb.sh [--output DIR]      [default: the current directory]
# The binary is $POSTINO_BIN; if that is unset, it is built. The package depends on the library versions of
# this machine. $DEB_MAINTAINER sets the Maintainer field.
set -euo pipefail
umask 022
here=$(cd "$(dirname "$0")" && pwd)

output=.
case $#:${1:-} in
    0:) ;;
    2:--output) output=$2 ;;
    *) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 2 ;;
esac
"$here/packages.sh" release >&2
POSTINO_BIN=${POSTINO_BIN:-$("$here/build.sh")}
"$here/refuse-quick.sh" "$POSTINO_BIN"

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# The layout in which dpkg-shlibdeps expects a package.
root=$scratch/debian/postino
share=$root/usr/share
postino=$root/usr/bin/postino
install -D -m 755 -s "$POSTINO_BIN" "$postino"
version=$("$postino" --version)
version=${version#postino }
# In Debian, a pre-release sorts before its release only with a tilde.
version=${version/-/\~}

install -D -m 644 "$here/postino.toml" "$root/etc/postino/postino.toml"
# The unit without its instructions for installing by hand.
sed -E -e 's|/usr/local/bin/postino|/usr/bin/postino|' -e '/^#   (install|useradd) /d' "$here/postino.service" |
    uniq | install -D -m 644 /dev/stdin "$root/usr/lib/systemd/system/postino.service"

"$postino" completion bash | install -D -m 644 /dev/stdin "$share/bash-completion/completions/postino"
"$postino" completion zsh | install -D -m 644 /dev/stdin "$share/zsh/vendor-completions/_postino"
"$postino" completion fish | install -D -m 644 /dev/stdin "$share/fish/vendor_completions.d/postino.fish"
"$postino" man "$share/man/man1"
gzip -9n "$share"/man/man1/*.1
install -D -m 644 "$here/../LICENSE" "$share/doc/postino/copyright"
install -D -m 644 "$here/alerts.yaml" "$share/postino/alerts.yaml"
"$here/manual.sh" "$share/doc/postino"

install -D -m 755 -t "$root/DEBIAN" "$here"/debian/{postinst,prerm,postrm}
echo /etc/postino/postino.toml >"$root/DEBIAN/conffiles"
(cd "$root" && find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum >DEBIAN/md5sums)
touch "$scratch/debian/control"
# Debian's directory comes first, since another GCC's libraries belong to no package.
system=/lib/$(dpkg-architecture -q DEB_HOST_MULTIARCH)
libraries=$(cd "$scratch" && dpkg-shlibdeps -l"$system" -O "$postino")
architecture=$(dpkg --print-architecture)
cat >"$root/DEBIAN/control" <<TEXT
Package: postino
Version: $version
Architecture: $architecture
Maintainer: ${DEB_MAINTAINER:-Postino maintainers <maintainers@postino.invalid>}
Installed-Size: $(du -sk "$root" | cut -f 1)
Depends: ${libraries#shlibs:Depends=}, ca-certificates, passwd, tzdata
Section: mail
Priority: optional
Description: mail, calendar and contacts server on a replicated store
 Postino serves SMTP, IMAP, POP3, JMAP, CalDAV, CardDAV and web mail. It runs
 on one machine or as a cluster.
 The service is neither enabled nor started by this package.
TEXT

mkdir -p "$output"
package=$output/postino_${version}_$architecture.deb
dpkg-deb --root-owner-group -Zgzip --build "$root" "$package" >&2
echo "$package"
