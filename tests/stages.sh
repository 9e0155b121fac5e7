# shellcheck shell=bash
# Stages for tests/run.sh, which sources this file: it runs them, times them, and reports their failures.

log=$(mktemp -d)
# The names of all stages, in order, if the script sets them.
plan=()
# The process groups of the background jobs, by name.
declare -A jobs_by_name=()
end_jobs() {
    local group
    for group in "${jobs_by_name[@]}"; do kill -- "-$group" 2>/dev/null; done
    rm -rf "$log"
}
trap end_jobs EXIT

# label NAME: prints a stage's name, and its place in the plan.
label() {
    local index place=
    for index in "${!plan[@]}"; do
        [ "${plan[index]}" != "$1" ] || place=" ($((index + 1)) of ${#plan[@]})"
    done
    echo "$1$place"
}

# stage NAME COMMAND…: runs a command, and records its output, status and times. Returns its status.
stage() {
    local name=$1 TIMEFORMAT='%0R %3U %3S' status=0 wall user system
    echo "== $(label "$name")"
    touch "$log/$name".{out,running}
    # In a subshell: `time` counts all children of its shell, and so would count a job that ends meanwhile.
    (
        set -o pipefail
        time "${@:2}" 2>&1 | tee "$log/$name.out"
    ) 2>"$log/$name.time" || status=$?
    rm "$log/$name.running"
    read -r wall user system < <(tail -n 1 "$log/$name.time")
    # CPU time is in milliseconds.
    echo "$name $status $wall $((10#${user/[.,]/} + 10#${system/[.,]/}))" >>"$log/stages"
    echo "== $name: $wall s"
    return "$status"
}

# start JOB COMMAND…: begins a command that runs stages, in the background and in its own process group.
start() {
    : >"$log/$1.job"
    set -m
    "${@:2}" >>"$log/$1.job" 2>&1 </dev/null &
    jobs_by_name[$1]=$!
    set +m
}

# finish JOB: prints its output until it ends. Returns its status.
finish() {
    local status=0
    tail -n +1 -f --pid="${jobs_by_name[$1]}" "$log/$1.job"
    wait "${jobs_by_name[$1]}" || status=$?
    unset "jobs_by_name[$1]"
    return "$status"
}

# report_progress MINUTES SECONDS: at that interval, prints each running stage with its last line. MINUTES is the
# estimate for the whole run.
report_progress() {
    local file name
    set -m
    while sleep "$2"; do
        for file in "$log"/*.running; do
            [ -e "$file" ] || continue
            name=$(basename "$file" .running)
            echo "-- $((SECONDS / 60)) of about $1 min; $(label "$name"): $(tail -n 1 "$log/$name.out" | tr -s ' ' | cut -c 1-100)"
        done
    done </dev/null &
    jobs_by_name[progress]=$!
    disown
    set +m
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
        # nextest sees a test that lacks a privilege or a package as passed.
        /^SKIPPED: / && has_summary { passed--; skipped++ }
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
        /^warning: .* not run/ { print }
        /^ +Summary \[/ { is_summary = 1 }
        is_summary { next }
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

# repeats NAME: prints a command for each test that failed in a stage.
repeats() {
    awk -v stage="$1" -v seed="${PROPTEST_RNG_SEED:+PROPTEST_RNG_SEED=$PROPTEST_RNG_SEED }" '
        function repeat(command) { if (!seen[command]++) print "To repeat it: " seed command }
        # nextest lists the failures after its summary.
        /^ +Summary \[/ { is_summary = 1; next }
        is_summary && /^ +[A-Z][A-Z +-]+ \[[ >0-9.]+s\] / {
            repeat("tests/cargo.sh nextest run --tests -E \047binary_id(=" $(NF - 1) ") & test(=" $NF ")\047")
        }
        # cargo test names the program after its tests.
        /^test [^ ]+ (- should panic )?\.\.\. FAILED$/ { names = names " " $2 }
        /^error: (doc)?test failed, to rerun pass / {
            split($0, parts, "`")
            repeat((stage == "doc" ? "tests/cargo.sh" : "tests/cargo.sh --dev") " test " parts[2] (names ? " -- --exact" names : ""))
            names = ""
        }
        stage == "chart" && /^(FAIL|ERROR): / { gsub(/[()]/, "", $3); repeat("tests/chart.sh --test " $3) }
        stage == "web" && /^ +[0-9]+\) / && match($0, /[^ ]+\.spec\.ts:[0-9]+/) {
            repeat("tests/web.sh " substr($0, RSTART, RLENGTH))
        }' "$log/$1.out"
}

# Sorts the file $POSTINO_TEST_TIMES, whose lines have a test's CPU seconds and its name, and prints the first twenty.
costliest() {
    [ -s "${POSTINO_TEST_TIMES:-}" ] || return 0
    LC_ALL=C sort -rn -o "$POSTINO_TEST_TIMES" "$POSTINO_TEST_TIMES"
    printf '\nCPU seconds of the costliest tests; %s has all:\n' "$POSTINO_TEST_TIMES"
    awk 'NR <= 20 { seconds = $1; $1 = ""; printf "  %6.1f%s\n", seconds, $0 }' "$POSTINO_TEST_TIMES"
}

# Prints the skipped tests, the causes of all failures, the times and the closing line, and ends the run. If $no_skips
# is set, a skipped test fails its stage.
close() {
    local name status wall cpu found passed=0 failed=0 skipped=0 all_cpu=0 table='' counts verdict
    # First, so that a log that keeps only its last lines still has the causes.
    costliest
    while read -r name status wall cpu; do
        read -r -a counts < <(totals "$log/$name.out")
        verdict=
        if grep -a '^SKIPPED: ' "$log/$name.out" && [[ -n ${no_skips:-} && $status -eq 0 ]]; then
            echo "error: --no-skips allows no skipped test" >>"$log/$name.out"
            status=1
        fi
        if ((status != 0 || counts[1] > 0)); then
            verdict='  FAILED'
            ((counts[1] > 0)) || counts[1]=1
            printf '\nFAILED: %s (exit %s)\n' "$name" "$status"
            found=$(causes "$name")
            printf '%s\n' "${found:-$(tail -n 30 "$log/$name.out" | cut -c 1-300)}"
            repeats "$name"
        fi
        ((passed += counts[0], failed += counts[1], skipped += counts[2], all_cpu += cpu))
        table+=$(printf '  %-12s %6d %6d%s' "$name" "$wall" $(((cpu + 500) / 1000)) "$verdict")$'\n'
    done <"$log/stages"
    printf '\nseconds by stage; some stages run at the same time:\n  %-12s %6s %6s\n' '' wall CPU
    printf '%s  %-12s %6d %6d\n\n' "$table" all "$SECONDS" $(((all_cpu + 500) / 1000))
    echo "$passed passed, $failed failed, $skipped skipped"
    exit $((failed > 0))
}
