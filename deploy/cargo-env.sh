#!/usr/bin/env bash
# Prints the cargo environment that all scripts share: the target directory, the number of jobs and the RocksDB library.
# Compiles RocksDB first if it is missing.
#
#     eval "$(deploy/cargo-env.sh)"
#
# With --tests, the library is a copy that is optimised less and compiles sooner, for tests/cargo.sh.
#
# cargo would compile RocksDB's 340 files one by one, each with the same headers: an hour of CPU
# time. Compiling them in batches, as upstream's unity build does, takes a fifth of that. The library is kept in
# $POSTINO_ROCKSDB (~/.cache/postino-rocksdb).
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
cache=${POSTINO_ROCKSDB:-${HOME:-/tmp}/.cache/postino-rocksdb}
case ${1:-} in
    '') optimisation=-O2 ;;
    --tests) optimisation=-O1 ;;
    *) echo "usage: cargo-env.sh [--tests]" >&2; exit 2 ;;
esac

# One compiler per core, but at most one per 1.5 GiB of available memory, also within a container's limit.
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
jobs=$((memory / (1536 << 20)))
jobs=$((jobs < 1 ? 1 : jobs < $(nproc) ? jobs : $(nproc)))
jobs=${CARGO_BUILD_JOBS:-$jobs}

# What the crate's own build says, with the features of Cargo.toml: lz4 and zstd.
flags=(-std=c++20 "$optimisation" -fPIC -w -ffunction-sections -fdata-sections -include cstdint
    -DLZ4=1 -DZSTD=1 -DNDEBUG=1 -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION
    -DOS_LINUX -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX -DROCKSDB_SCHED_GETCPU_PRESENT
    -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT)
# Hardware CRC32C, for the two files that compute it. On x86-64 this needs SSE4.2 (x86-64-v2); on
# aarch64 RocksDB asks the kernel at run time.
case $(uname -m) in
    x86_64) crc=(-msse4.2) ;;
    aarch64) crc=(-march=armv8-a+crc+crypto) ;;
    *) crc=() ;;
esac
# Parts that Postino never calls. If it starts to, the link fails and names the symbol.
unused='^(tools/|test_util/transaction|table/sst_file_dumper|db/repair|db/db_impl/db_impl_follower'
unused+='|utilities/(agg_merge|backup|blob_db|cache_dump|checkpoint|copy_engine|env_mirror'
unused+='|fault_injection|option_change|persistent_cache|secondary_index|simulator_cache'
unused+='|sorted_run_builder|transactions/(lock|optimistic|pessimistic|transaction|write)))'

version=$(sed -n '/^name = "librocksdb-sys"$/{n;s/^version = "\(.*\)"$/\1/p}' "$top/Cargo.lock")
key=$(echo "$(uname -m) ${flags[*]} ${crc[*]} $unused" | sha256sum | cut -c 1-12)
place=$cache/$version-$key
if [ ! -e "$place/librocksdb.a" ]; then
    mkdir -p "$cache"
    scratch=$(mktemp -d "$cache/partial.XXXXXX")
    trap 'rm -rf "$scratch"' EXIT
    # package NAME: where cargo has its sources.
    metadata=$(cargo metadata --locked --format-version 1 --manifest-path "$top/Cargo.toml")
    package() {
        grep -oE "\"manifest_path\":\"[^\"]*/$1-[0-9][^\"/]*/Cargo.toml\"" <<<"$metadata" |
            head -n 1 | sed 's/^"manifest_path":"\(.*\)\/Cargo.toml"$/\1/'
    }
    crate=$(package librocksdb-sys)
    flags+=(-I"$crate/rocksdb/include" -I"$crate/rocksdb" -I"$crate"
        -I"$(package lz4-sys)/liblz4/lib" -I"$(package zstd-sys)/zstd/lib")
    echo "compiling RocksDB $version; this takes a while" >&2
    grep -vE "$unused|^util/(build_version|crc32c)" "$crate/rocksdb_lib_sources.txt" |
        sed 's/.*/#include "&"/' | split -l 26 --additional-suffix=.cc - "$scratch/part-"
    cp "$crate/build_version.cc" "$scratch/"
    # Most batches include this header, and with it most others. Precompiled, it is parsed once.
    echo '#include "db/db_impl/db_impl.h"' >"$scratch/common.h"
    g++ "${flags[@]}" -x c++-header "$scratch/common.h"
    printf '%s\0' "$scratch"/*.cc |
        xargs -0 -P "$jobs" -I{} g++ -include "$scratch/common.h" "${flags[@]}" -c {} -o {}.o
    for file in crc32c crc32c_arm64; do
        g++ "${flags[@]}" "${crc[@]}" -c "$crate/rocksdb/util/$file.cc" -o "$scratch/$file.o"
    done
    ar crs "$scratch/librocksdb.a" "$scratch"/*.o
    rm "$scratch"/*.cc "$scratch"/*.o "$scratch"/common.h*
    # In one step: what is there is whole.
    chmod 755 "$scratch"
    mv -T "$scratch" "$place" 2>/dev/null || [ -e "$place/librocksdb.a" ]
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
# A failed build of the front end is an error. Set it to the empty string to build without one.
printf 'export POSTINO_REQUIRE_UI=%q\n' "${POSTINO_REQUIRE_UI-1}"
# jemalloc refuses to start with larger pages than it was built for, and aarch64 kernels use up to 64 KiB.
[ "$(uname -m)" != aarch64 ] || echo 'export JEMALLOC_SYS_WITH_LG_PAGE=16'
printf 'export CARGO_TARGET_DIR=%q\n' "$target"
printf 'export CARGO_BUILD_JOBS=%q\n' "$jobs"
