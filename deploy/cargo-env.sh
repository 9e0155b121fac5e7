#!/usr/bin/env bash
# Prints the cargo environment that all scripts share: the target directory, the number of jobs and the RocksDB library.
# Gets RocksDB first if it is missing (rocksdb.sh), and tells plain cargo commands where it is.
#
#     eval "$(deploy/cargo-env.sh)"
#
# With --tests, it is the environment of tests/cargo.sh, and with --quick that of the demo. Both compile less than the
# build that is shipped.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
case ${1:-} in
    '') kind=release ;;
    --tests | --quick) kind=${1#--} ;;
    *) echo "usage: cargo-env.sh [--tests | --quick]" >&2; exit 2 ;;
esac

# One compiler per core, but at most one per 2 GiB of available memory, also within a container's limit.
# $CARGO_BUILD_JOBS overrides it.
memory=$(($(sed -n 's/^MemAvailable: *\([0-9]*\) kB$/\1/p' /proc/meminfo) * 1024))
group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
limits=(/sys/fs/cgroup/memory/memory.limit_in_bytes)
while [[ $group == /sys/fs/cgroup* ]]; do
    limits+=("$group/memory.max")
    group=${group%/*}
done
for file in "${limits[@]}"; do
    limit=$(cat "$file" 2>/dev/null) || continue
    if [ "$limit" != max ] && [ "$limit" -lt "$memory" ]; then memory=$limit; fi
done
jobs=$((memory / (2048 << 20)))
jobs=$((jobs < 1 ? 1 : jobs < $(nproc) ? jobs : $(nproc)))
jobs=${CARGO_BUILD_JOBS:-$jobs}

place=$("$top/deploy/rocksdb.sh" "$kind" "$jobs")

# .cargo/config.toml includes this file; the variables that are printed below take precedence over it. It changes only
# if its library is gone or of another version, since cargo would then compile the store again.
local_config=$top/.cargo/local.toml
configured=$(sed -n "s/^ROCKSDB_LIB_DIR = '''\(.*\)'''\$/\1/p" "$local_config" 2>/dev/null) || true
name=${place##*/}
if [[ -w $top/.cargo && ! (${configured##*/} == "${name%%-*}"-* && -e $configured/librocksdb.a) ]]; then
    {
        printf '%s\n' '# Written by deploy/cargo-env.sh.' '[env]' "ROCKSDB_LIB_DIR = '''$place'''" 'ROCKSDB_STATIC = "1"'
        # On this library, even `cargo build --release` gives a quick build.
        [ "$kind" = release ] || echo 'POSTINO_QUICK_BUILD = "1"'
    } >"$local_config.$$"
    mv "$local_config.$$" "$local_config"
fi

# cargo goes by the times of files. If another clone has built there since, this one's count as changed, however old
# they are.
target=${CARGO_TARGET_DIR:-${HOME:-/tmp}/.cache/postino-target}
if [ "$(cat "$target/clone" 2>/dev/null)" != "$top" ]; then
    mkdir -p "$target"
    find "$top" -name .git -prune -o -type f -exec touch -c {} +
    echo "$top" >"$target/clone"
fi

printf 'export ROCKSDB_STATIC=1 ROCKSDB_LIB_DIR=%q\n' "$place"
printf 'export POSTINO_QUICK_BUILD=%q\n' "$([ "$kind" != quick ] || echo 1)"
if [ "$kind" != release ]; then
    # aws-lc seeds its random generator from the kernel. Measuring CPU jitter would cost each process about 30 ms.
    echo 'export AWS_LC_SYS_NO_JITTER_ENTROPY=1'
    # Debian's build of the same jemalloc release saves two minutes of CPU time.
    jemalloc=/usr/lib/$(uname -m)-linux-gnu/libjemalloc_pic.a
    [ ! -e "$jemalloc" ] || printf 'export JEMALLOC_OVERRIDE=%q\n' "$jemalloc"
fi
# A failed build of the front end is an error. Set it to the empty string to build without one.
printf 'export POSTINO_REQUIRE_UI=%q\n' "${POSTINO_REQUIRE_UI-1}"
# jemalloc refuses to start with larger pages than it was built for, and aarch64 kernels use up to 64 KiB.
[ "$(uname -m)" != aarch64 ] || echo 'export JEMALLOC_SYS_WITH_LG_PAGE=16'
printf 'export CARGO_TARGET_DIR=%q\n' "$target"
printf 'export CARGO_BUILD_JOBS=%q\n' "$jobs"
