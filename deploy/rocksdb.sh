#!/usr/bin/env bash
# Prints the directory of a static RocksDB library, which it first installs or compiles if it is missing.
# usage: rocksdb.sh release|tests|quick JOBS
#   release   compiled at -O2, with hardware CRC32C
#   tests     conda-forge's build if there is a micromamba, or else compiled at -O1
#   quick     the same, or else one of the two above if it exists, or else compiled without optimisation
# The libraries are kept in $POSTINO_ROCKSDB (~/.cache/postino-rocksdb).
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
cache=${POSTINO_ROCKSDB:-${HOME:-/tmp}/.cache/postino-rocksdb}
kind=${1:-} jobs=${2:-1}
version=$(sed -n '/^name = "librocksdb-sys"$/{n;s/^version = "\(.*\)"$/\1/p}' "$top/Cargo.lock")

# RocksDB must have the version of Cargo.lock. It needs the C++ library of the compiler that built it.
conda_rocksdb=11.8.1=h5280e37_1_default
conda_libstdcxx=14.4.0=ha5b54cb_107
prebuilt=$cache/$version-conda-${conda_rocksdb#*=}

# What the crate's own build says, with the features of Cargo.toml: lz4 and zstd.
flags=(-fPIC -w -ffunction-sections -fdata-sections -include cstdint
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
# In this file, GCC 16 would guess that a virtual call goes to one of those parts, and name it.
checker=utilities/transactions/snapshot_checker.cc

# compiled LEVEL: the directory of the library with that optimisation.
compiled() {
    local key
    key=$(echo "$(uname -m) -std=c++20 $1 ${flags[*]} ${crc[*]} $unused $checker" | sha256sum | cut -c 1-12)
    echo "$cache/$version-$key"
}

# use DIRECTORY…: ends the script with the first of these that has a library, if any.
use() {
    local place
    for place; do
        if [ -e "$place/librocksdb.a" ]; then
            echo "$place"
            exit
        fi
    done
}

# publish DIRECTORY: moves $scratch/lib there in one step, so that what is there is whole.
publish() {
    mv -T "$scratch/lib" "$1" 2>/dev/null || [ -e "$1/librocksdb.a" ]
}

# Installs conda-forge's library. It is linked statically, so the binary runs where the cache cannot be read.
install_prebuilt() {
    local snappy zlib
    command -v micromamba >/dev/null && [[ $(uname -m) == x86_64 && ${version#*+} == "${conda_rocksdb%=*}" ]] || return
    # It calls these two. The crates provide LZ4 and zstd.
    snappy=$(g++ -print-file-name=libsnappy.a) zlib=$(g++ -print-file-name=libz.a)
    [[ -e $snappy && -e $zlib ]] || return
    echo "installing a prebuilt RocksDB ${version#*+}" >&2
    micromamba create -q -y -p "$scratch/conda" -c conda-forge --no-deps \
        "rocksdb=$conda_rocksdb" "libstdcxx-devel_linux-64=$conda_libstdcxx" >&2 || return
    # Relative paths, since ar's scripts have no quoting.
    (
        cd "$scratch" &&
            printf '%s\n' 'create merged.a' "addlib "{conda/lib/librocksdb.a,"$snappy","$zlib"} save end | ar -M &&
            strip --strip-debug -o lib/libstdc++.a conda/lib/gcc/*/*/libstdc++.a &&
            mv merged.a lib/librocksdb.a
    ) && publish "$prebuilt"
}

# compile LEVEL CPU-SECONDS. cargo would compile RocksDB's 340 files one by one, each with the same headers: an hour
# of CPU time. Compiling them in batches, as upstream's unity build does, takes a fifth of that.
compile() {
    local metadata crate file batches runtime options=(-std=c++20 "$1" "${flags[@]}")
    metadata=$(cargo metadata --locked --format-version 1 --manifest-path "$top/Cargo.toml")
    # package NAME: where cargo has its sources.
    package() {
        grep -oE "\"manifest_path\":\"[^\"]*/$1-[0-9][^\"/]*/Cargo.toml\"" <<<"$metadata" |
            head -n 1 | sed 's/^"manifest_path":"\(.*\)\/Cargo.toml"$/\1/'
    }
    crate=$(package librocksdb-sys)
    options+=(-I"$crate/rocksdb/include" -I"$crate/rocksdb" -I"$crate"
        -I"$(package lz4-sys)/liblz4/lib" -I"$(package zstd-sys)/zstd/lib")
    echo "compiling RocksDB ${version#*+}: about $(($2 / jobs / 60 + 1)) min, before Postino's own build" >&2
    grep -vE "$unused|^$checker|^util/(build_version|crc32c)" "$crate/rocksdb_lib_sources.txt" |
        sed 's/.*/#include "&"/' | split -l 26 --additional-suffix=.cc - "$scratch/part-"
    cp "$crate/build_version.cc" "$scratch/"
    # Most batches include this header, and with it most others. Precompiled, it is parsed once.
    echo '#include "db/db_impl/db_impl.h"' >"$scratch/common.h"
    g++ "${options[@]}" -x c++-header "$scratch/common.h"
    batches=("$scratch"/*.cc)
    printf '%s\0' "${batches[@]}" |
        xargs -0 -P "$jobs" -I{} sh -c '"$@" && echo' - g++ -include "$scratch/common.h" "${options[@]}" -c {} -o {}.o |
        for ((file = 1; file <= ${#batches[@]}; file++)); do
            read -r && echo "RocksDB: $file of ${#batches[@]} parts" >&2
        done
    for file in crc32c crc32c_arm64; do
        g++ "${options[@]}" "${crc[@]}" -c "$crate/rocksdb/util/$file.cc" -o "$scratch/$file.o"
    done
    g++ "${options[@]}" -fno-devirtualize-speculatively -c "$crate/rocksdb/$checker" -o "$scratch/checker.o"
    ar crs "$scratch/lib/librocksdb.a" "$scratch"/*.o
    # Another GCC than the system's has a newer C++ library. Linked statically, it lets the package and the image run.
    runtime=$(realpath -m "$(g++ -print-file-name=libstdc++.a)")
    [[ $runtime == /usr/lib/* || ! -e $runtime ]] || strip --strip-debug -o "$scratch/lib/libstdc++.a" "$runtime"
    publish "$(compiled "$1")"
}

# Each kind keeps the library that it has: another one would make cargo compile the store again.
case $kind in
    release) level=-O2 seconds=700 && use "$(compiled -O2)" ;;
    tests) level=-O1 seconds=600 && use "$prebuilt" "$(compiled -O1)" ;;
    quick) level=-O0 seconds=300 && use "$(compiled -O0)" "$prebuilt" "$(compiled -O1)" "$(compiled -O2)" ;;
    *) sed -n '3s/^# //p' "$0" >&2; exit 2 ;;
esac
mkdir -p "$cache"
scratch=$(mktemp -d "$cache/partial.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
mkdir "$scratch/lib"
if [ "$kind" != release ] && install_prebuilt; then use "$prebuilt"; fi
rm -f "$scratch"/lib/*
compile "$level" "$seconds"
use "$(compiled "$level")"
