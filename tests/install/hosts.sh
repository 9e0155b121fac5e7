#!/usr/bin/env bash
# Follows "Several machines" of deploy/docs/scale.md. The commands and settings come from the page; this script does
# what its prose says. Machine N is an overlay of DEBIAN, with the address 10.0.0.N in a network namespace.
# tests/install.sh runs this in new mount, network and PID namespaces, so nothing reaches another host.
# usage: hosts.sh DEBIAN PACKAGE EMPTY-DIRECTORY
set -euo pipefail
debian=$1 package=$2 scratch=$3
top=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tests/install/mail.sh
. "$top/tests/install/mail.sh"
[ $$ -eq 1 ] || fail "this mounts over /run, so it needs namespaces of its own"
address=you@example.org
export LC_ALL=C DEBIAN_FRONTEND=noninteractive

# block HEADING N [PAGE]: the Nth block of code below a heading.
block() {
    awk -v heading="$1" -v wanted="$2" '
        /^```/ { if (fenced = !fenced) count++; next }
        !fenced && /^#+ / { sub(/^#+ /, ""); inside = $0 == heading; count = indented = 0; next }
        !fenced { if (/^    / && !indented) count++; indented = /^    / }
        inside && count == wanted && (fenced || indented) { found = 1; print }
        END { exit !found }' "$top/deploy/docs/${3:-scale.md}" || fail "there is no block $2 below \"$1\""
}

# on N COMMANDS: runs them in a shell of root on a machine. Its standard input stays.
on() {
    ip netns exec "host$1" env -i ${RUST_MIN_STACK:+"RUST_MIN_STACK=$RUST_MIN_STACK"} HOME=/root \
        PATH=/usr/sbin:/usr/bin chroot "$scratch/$1" bash -e -o pipefail -c ". /root/.profile; $2"
}

# follow N COMMANDS: the same, for commands of the page. It prints them, and keeps their output in $scratch/output.
follow() {
    [ -n "$2" ] || fail "there are no commands"
    printf '\n== on 10.0.0.%s\n%s\n' "$1" "$2"
    on "$1" "$2" </dev/null 2>&1 | tee "$scratch/output"
}

eventually() {
    local deadline=$((SECONDS + 120))
    until "$@"; do
        [ $SECONDS -lt $deadline ] || fail "gave up waiting for: $*"
        sleep 0.2
    done
}

new_machine() {
    local root=$scratch/$1
    mkdir "$root" "$root.upper" "$root.work"
    mount -t overlay overlay -o "lowerdir=$debian,upperdir=$root.upper,workdir=$root.work" "$root"
    mount -t proc proc "$root/proc"
    ip netns add "host$1"
    ip link add "link$1" type veth peer name eth0 netns "host$1"
    ip link set "link$1" master lan up
    ip -n "host$1" address add "10.0.0.$1/24" dev eth0
    ip -n "host$1" link set eth0 up
    ip -n "host$1" link set lo up
    ip netns exec "host$1" python3 -B "$top/tests/chart/name_server.py" &
    echo "nameserver 127.0.0.1" >"$root/etc/resolv.conf"
    printf '10.0.0.%s mx%s.example.org\n' 1 1 2 2 3 3 >>"$root/etc/hosts"
    printf '10.0.0.%s mail.example.org\n' 1 2 3 >>"$root/etc/hosts"
    install -m 755 "$top/tests/install/systemctl.sh" "$root/usr/sbin/systemctl"
    cp "$package" "$root/tmp/postino.deb"
    block "One machine, with systemd" 1 install.md | grep '^ *export ' >"$root/root/.profile"
    on "$1" "apt-get install -y -qq /tmp/postino.deb" >"$scratch/install.log" 2>&1 || fail "$(cat "$scratch/install.log")"
}

# issue N SERIAL: gives a machine the certificate that step 2 asks for.
issue() {
    local folder=$scratch/$1/etc/postino
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 90 -set_serial "$2" -subj "/CN=mx$1" \
        -addext "subjectAltName=DNS:mx$1.example.org,DNS:mail.example.org" -addext basicConstraints=CA:false \
        -keyout "$folder/key.pem" -out "$folder/certificate.pem" 2>/dev/null
    on "$1" "chown postino /etc/postino/key.pem"
}

served_serial() {
    openssl s_client -connect "10.0.0.$1:993" </dev/null 2>/dev/null | openssl x509 -noout -serial
}

configure() {
    local file=$scratch/$1/etc/postino/postino.toml
    block "Several machines" 1 | sed "1d; s/10.0.0.1/10.0.0.$1/" >"$scratch/listen"
    sed -i -E -e "s/^hostname = \"mail/hostname = \"mx$1/" -e "/^\[listen\]/r $scratch/listen" \
        -e 's/^# (\[tls\]|certificate =|key =)/\1/' "$file"
    block "Several machines" 2 | sed "s/room-1/room-$1/" >>"$file"
    issue "$1" 1
    follow "$1" "$(block "Several machines" 3)"
}

# copy_ca FROM TO: step 3. Its ssh is a pipe from one machine to the other.
copy_ca() {
    local commands remote
    commands=$(block "Several machines" 5 | tr -d '\n')
    [[ $commands =~ ^(.*)\|\ *ssh\ root@10.0.0.2\ \'(.*)\'$ ]] || fail "not a pipe into ssh: $commands"
    commands=${BASH_REMATCH[1]} remote=${BASH_REMATCH[2]}
    on "$1" "$commands" | on "$2" "$remote"
}

is_ready() { curl -fs --noproxy '*' -o /dev/null "http://10.0.0.$1:2080/readyz"; }

# has_mail N COUNT: whether the inbox has so many messages, and the last can be read.
has_mail() {
    local imap=(curl -sk --noproxy '*' --user "$address:$password")
    [[ $("${imap[@]}" "imaps://10.0.0.$1/" -X "STATUS INBOX (MESSAGES)") == *"MESSAGES $2)"* ]] &&
        [[ $("${imap[@]}" "imaps://10.0.0.$1/INBOX;MAILINDEX=$2") == *"Message $2."* ]]
}

# send N READER…: a user submits a message at one machine, and reads it at the others.
send() {
    local reader
    sent=$((sent + 1))
    printf 'From: %s\r\nTo: %s\r\nSubject: test\r\n\r\nMessage %s.\r\n' $address $address $sent |
        curl -sSk --noproxy '*' --user "$address:$password" --mail-from $address --mail-rcpt $address -T - \
            "smtps://10.0.0.$1/client.test"
    for reader in "${@:2}"; do eventually has_mail "$reader" $sent; done
}

install_cluster() {
    local n record
    for n in 1 2 3; do new_machine $n; configure $n; done
    follow 1 "$(block "Several machines" 4)"
    for n in 2 3; do copy_ca 1 $n; follow $n "$(block "Several machines" 4)"; done
    # The default server for the test of the way out is on the Internet.
    follow 1 "$(block "Several machines" 6) --reach 10.0.0.2:25"
    password=$(sed -n 's/^added .* with the password \([^ ]*\) .*/\1/p' "$scratch/output")
    for n in 1 2 3; do
        grep -q "MX  *10 mx$n.example.org" "$scratch/output" || fail "setup prints no MX record for mx$n"
        record=$(curl -sSk --noproxy '*' -H "Host: mta-sts.example.org" "https://10.0.0.$n/.well-known/mta-sts.txt")
        [ "$(grep -c '^mx: mx[123].example.org' <<<"$record")" -eq 3 ] || fail "the policy of mx$n is: $record"
    done
    for n in 1 2 3; do send $n 1 2 3; done
    follow 3 "$(block "Several machines" 7)"
    ! grep "warning" "$scratch/output" || fail "the probe warns"
    follow 2 "postino config check --strict /etc/postino/postino.toml; postino cluster status"
}

renew_certificate() {
    local line
    coproc session { openssl s_client -quiet -connect 10.0.0.2:993 2>/dev/null; }
    printf 'a LOGIN %s "%s"\r\n' $address "$password" >&"${session[1]}"
    until [[ ${line:-} == "a OK"* ]]; do read -r -t 60 -u "${session[0]}" line; done
    issue 2 2
    follow 2 "$(block "Renewing a certificate" 1)"
    eventually grep -q "changed settings need a restart" "$scratch/2/var/log/postino.log"
    [ "$(served_serial 2)" = serial=02 ] || fail "the old certificate is still served"
    printf 'b NOOP\r\n' >&"${session[1]}"
    until [[ $line == "b OK"* ]]; do read -r -t 60 -u "${session[0]}" line; done
    printf 'c LOGOUT\r\n' >&"${session[1]}"
}

replace_disk() {
    follow 2 "$(block "Replacing a disk" 1)"
    mkdir -p "$scratch/disk/lost+found"
    mount --bind "$scratch/disk" "$scratch/2/var/lib/postino"
    send 1 3
    copy_ca 3 2
    # The minimal system has no curl.
    follow 2 "$(block "Replacing a disk" 2 | grep -v curl)"
    timeout 300 ip netns exec host2 env no_proxy='*' bash -c "$(block "Replacing a disk" 2 | grep curl)"
    follow 2 "postino cluster status; postino cluster verify"
    # Only the new disk can complete a quorum now.
    on 1 "systemctl stop postino"
    send 2 2 3
    on 1 "systemctl start postino"
    eventually is_ready 1
}

replace_ca() {
    local n
    cp -a "$scratch/1/var/lib/postino/certificates" "$scratch/1/root/leaked"
    for n in 1 2 3; do follow $n "$(block "Replacing a leaked CA key" 1)"; done
    on 1 "systemctl start postino"
    for n in 2 3; do copy_ca 1 $n; on $n "systemctl start postino"; done
    for n in 1 2 3; do eventually is_ready $n; done
    send 3 1 2
    follow 1 "postino cluster status; postino audit list"
    # The command trusts both CAs, so the server decides.
    on 1 "cat /var/lib/postino/certificates/authority.pem >>/root/leaked/authority.pem"
    ! on 1 "cd /root/leaked; postino account list --certificate admin.pem --key admin.key --authorities authority.pem" ||
        fail "the old admin certificate still works"
}

hold_drill() {
    follow 3 "$(block "Several machines" 7)"
    new_machine 4
    block "A restore drill" 1 >>"$scratch/4/etc/postino/postino.toml"
    cp -a "$scratch/3/backup" "$scratch/4/"
    follow 4 "$(block "A restore drill" 2)"
    eventually has_mail 4 $sent
    # What the drill deletes stays in production.
    curl -sSk --noproxy '*' --user "$address:$password" imaps://10.0.0.4/INBOX -X 'STORE 1:* +FLAGS.SILENT \Deleted'
    curl -sSk --noproxy '*' --user "$address:$password" imaps://10.0.0.4/INBOX -X EXPUNGE
    ! has_mail 4 $sent || fail "the drill deleted nothing"
    follow 4 "$(block "A restore drill" 3)"
    send 1 1 2 3
}

trap 'tail -n 30 "$scratch"/?/var/log/postino.log' EXIT
mount -t tmpfs tmpfs /run
ip link add lan type bridge
ip address add 10.0.0.254/24 dev lan
ip link set lan up
sent=0
install_cluster
renew_certificate
replace_disk
replace_ca
hold_drill
trap - EXIT
