#!/usr/bin/env bash
# The compiler for our own crates in deploy/optimise.sh. cargo passes rustc's path, then its arguments.
# It instruments the crates until $POSTINO_PROFILE/merged exists, and then optimises them by that profile.
set -euo pipefail
profile=$POSTINO_PROFILE/merged
case ${CARGO_CRATE_NAME:-} in
    '' | build_script_* | postino_boxed) exec "$@" ;;
    # The training does not use these, so a profile would only make them slower.
    postino_admin | postino_archive | postino_bucket | postino_calendar | postino_command | postino_contacts | \
        postino_dav | postino_groupware | postino_itip | postino_jmap* | postino_managesieve | postino_milter | \
        postino_oauth | postino_report | postino_roster | postino_rspamd | postino_sendmail | postino_tests | \
        postino_store_admin* | postino_store_archive | postino_store_collections | postino_store_packs | \
        postino_equivalents | postino_planner | postino_transfer | postino_web*)
        [ -e "$profile" ] || set -- "$@" -C opt-level=0
        exec "$@"
        ;;
esac
# rustc's own linker reads its bitcode. It is the default only on x86-64.
set -- "$@" -C link-arg=-fuse-ld=lld -C "link-arg=-B$POSTINO_LLVM/gcc-ld"
if [ ! -e "$profile" ]; then
    # The counters keep unused functions alive, which name the parts of RocksDB that rocksdb.sh leaves out.
    exec "$@" -C "profile-generate=$POSTINO_PROFILE" -C link-arg=-Wl,--unresolved-symbols=ignore-all,-z,lazy
fi
arguments=()
while [ $# -gt 0 ]; do
    case "$1 ${2:-}" in
        '-C lto=off' | '-C embed-bitcode=no') shift 2 ;;
        *) arguments+=("$1") && shift ;;
    esac
done
exec "${arguments[@]}" -C linker-plugin-lto -C "profile-use=$profile"
