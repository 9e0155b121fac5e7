#!/usr/bin/env bash
# Simulates store nodes in one thread on virtual time: services/store/raft/src/simulation. A seed fixes the whole run.
# usage: simulate.sh [--seeds N]        one shard with mail and changes of members: seeds 0 to N-1, by default 200
#        simulate.sh --seed N           one of those seeds
#        simulate.sh --faults N         a cluster of several shards, checked for progress too: seeds from 0 on, until N
#                                       faults were injected; prints them by kind, the longest outage and failing seeds
#        simulate.sh --cluster-seed N   one of those seeds, with its faults, votes and leaders
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
usage() { sed -n '3,7p' "$0" >&2; exit 2; }
unset POSTINO_SEED POSTINO_SEEDS POSTINO_FAULTS
case $# in
    0) set -- --seeds 200 ;;
    2) ;;
    *) usage ;;
esac
[[ $2 =~ ^[0-9]+$ ]] || usage
shard=simulation::no_seed cluster=simulation::cluster::tests::every_shard
case $1 in
    --seeds) export POSTINO_SEEDS=$2; test=$shard ;;
    --seed) export POSTINO_SEED=$2; test=$shard ;;
    --faults) export POSTINO_FAULTS=$2; test=$cluster ;;
    --cluster-seed) export POSTINO_SEED=$2; test=$cluster ;;
    *) usage ;;
esac
"$top/deploy/packages.sh" build
"$top/tests/cargo.sh" test -p postino-store-raft --lib --no-run
# Syncs cost nothing in memory. Each core needs up to 1 GiB there.
free=$(df --output=avail -BG /dev/shm 2>/dev/null | tail -n 1 | tr -dc 0-9) || free=0
if [ -z "${TMPDIR:-}" ] && [ -w /dev/shm ] && [ "${free:-0}" -gt "$(nproc)" ]; then
    export TMPDIR=/dev/shm
fi
exec "$top/tests/cargo.sh" test -p postino-store-raft --lib -- --nocapture "$test"
