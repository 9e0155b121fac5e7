# shellcheck shell=bash
# Stages for tests/run.sh, which sources this file: it runs them, times them, and reports their failures.

log=$(mktemp -d)
# The process groups of the background jobs, by name.
declare -A jobs_by_name=()
end_jobs() {
    local group
    for group in "${jobs_by_name[@]}"; do kill -- "-$group" 2>/dev/null; done
    rm -rf "$log"
}
trap end_jobs EXIT

# stage NAME COMMAND…: runs a command, and records its output, status and times. Returns its status.
stage() {
    local name=$1 TIMEFORMAT='%0R %0U %0S' status wall user system
    echo "== $name"
    { time { "${@:2}" 2>&1 | tee "$log/$name.out"; status=${PIPESTATUS[0]}; }; } 2>"$log/$name.time"
    read -r wall user system < <(tail -n 1 "$log/$name.time")
    echo "$name $status $wall $((user + system))" >>"$log/stages"
    echo "== $name: $wall s"
    return "$status"
}

# start JOB COMMAND…: begins a command that runs stages, in the background and in its own process group.
start() {
    set -m
    "${@:2}" >"$log/$1.job" 2>&1 </dev/null &
    jobs_by_name[$1]=$!
    set +m
}

# finish JOB: waits for it, and prints its output. Returns its status.
finish() {
    local status=0
    wait "${jobs_by_name[$1]}" || status=$?
    unset "jobs_by_name[$1]"
    cat "$log/$1.job"
    return "$status"
}

# behind COMMAND…: runs it with the lowest priority. For a job only.
behind() {
    renice -n 19 -p "$BASHPID" >/dev/null
    "$@"
}

# totals FILE: prints the numbers of passed, failed and skipped tests in a stage's output.
totals() {
    awk '
        function count(word) { return match($0, "[0-9]+ " word) ? substr($0, RSTART, RLENGTH) + 0 : 0 }
        # The output of a test that fails in nextest has a "test result:" line too.
        /^ +Summary \[.* tests? run: / {
            has_summary = 1
            passed = count("passed"); failed = count("tests? run") - passed; skipped = count("skipped")
        }
        /^test result: / && !has_summary {
            passed += count("passed"); failed += count("failed"); skipped += count("ignored")
        }
        END { print passed + 0, failed + 0, skipped + 0 }' "$1"
}

# causes NAME: prints each failure in a stage's output with its first lines, and without the servers' logs.
causes() {
    awk -v stage="$1" '
        # The linters print little but their findings.
        stage == "lint" { show(1) }
        function show(lines) { if (left < lines) left = lines }
        # nextest: a failure, and its output until the next verdict. The summary repeats the failures.
        /^ +Summary \[/ { exit }
        /^ +[A-Z][A-Z +-]+ \[[ >0-9.]+s\] / {
            left = 0
            if ($1 !~ /^(PASS|SLOW|SKIP|LEAK|TERMINATING)$/) show(1)
            is_killed = $1 ~ /^(SIG|ABORT)/
        }
        # A test that ends by a signal has no panic message.
        is_killed && /^── stderr ──/ { show(5) }
        # Rust tests, rustc and rustfmt.
        /^ *(thread .* (panicked at|has overflowed)|Error: |Caused by:)/ { show(6) }
        /^error(\[.*\])?: / || (stage == "warnings" && /^warning: /) { show(2) }
        /^(---- .* stdout ----|Diff in )/ { show(1) }
        # unittest.
        /^(FAIL|ERROR): / { show(1) }
        /^[A-Za-z_.]+(Error|Exception|Expired|Refused)(:|$)/ { show(4) }
        # Playwright and node --test.
        /^ +[0-9]+\) / { show(10) }
        /^✖ / { show(5) }
        /^(---- \/|note: run with|[Ss]tack backtrace:|test result: )/ { left = 0 }
        left > 0 && NF { left--; print substr($0, 1, 300) }' "$log/$1.out"
}

# Prints the causes of all failures, the times and the closing line, and ends the run.
close() {
    local name status wall cpu found passed=0 failed=0 skipped=0 all_cpu=0 table='' counts verdict
    while read -r name status wall cpu; do
        read -r -a counts < <(totals "$log/$name.out")
        verdict=
        if ((status != 0 || counts[1] > 0)); then
            verdict='  FAILED'
            ((counts[1] > 0)) || counts[1]=1
            printf '\nFAILED: %s (exit %s)\n' "$name" "$status"
            found=$(causes "$name")
            printf '%s\n' "${found:-$(tail -n 30 "$log/$name.out" | cut -c 1-300)}"
        fi
        ((passed += counts[0], failed += counts[1], skipped += counts[2], all_cpu += cpu))
        table+=$(printf '  %-12s %6d %6d%s' "$name" "$wall" "$cpu" "$verdict")$'\n'
    done <"$log/stages"
    printf '\nseconds by stage; some stages run at the same time:\n  %-12s %6s %6s\n' '' wall CPU
    printf '%s  %-12s %6d %6d\n\n' "$table" all "$SECONDS" "$all_cpu"
    echo "$passed passed, $failed failed, $skipped skipped"
    exit $((failed > 0))
}
