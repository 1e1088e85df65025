# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs named steps, and reports their results. Sourced by `run` and `long`.

: "${CI:=}" "${HIND_CI_ONLY:=}"
cache="${HIND_CI_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/hind-ci}"
# The output of each failed step and the logs of each failed test stay here. The ten newest runs are kept.
logs="$cache/logs/$(date +%Y%m%d-%H%M%S)"
mkdir -p "$logs"
printf '%s\0' "$cache"/logs/* | head -z -n -10 | xargs -0 rm -rf
export HIND_FAILURE_LOGS="$logs/tests"
scratch="$(mktemp -d "${TMPDIR:-/tmp}/hind-ci.XXXXXX")"
trap 'rm -rf "$scratch"' EXIT
# One line for each finished step: result, seconds, CPU seconds, name.
results="$scratch/results"
: >"$results"
# The gate's choice of subjects, as `subjects.py choose` prints it.
choice="$scratch/choice"
idle="$PWD/.ci/idle"
# The value of SECONDS at which a step is stopped; 0 for none.
deadline=0
# A line about a failed test, scenario or seed.
failed_test='^(FAILED|ERROR) |^java[.]lang[.]AssertionError|^seed [0-9]+ failed| (---|[.][.][.]) FAILED$'

# failure_excerpt NAME LOG: the output of a failed step without the lines about what went well, for the end of the run.
failure_excerpt() {
    printf '\n=== FAILED: %s\n' "$1"
    awk '/^ok |\.\.\. ok$|^test result: ok|^ *(Running|Doc-tests) |^running |^$| INFO  \[/ { next }
        ++shown <= 30 { print substr($0, 1, 240) }' "$2"
}

# failure_line NAME LOG: the step, the last line of its output, and the lines that name its failed tests, scenarios or seeds.
failure_line() {
    printf 'failed step "%s": %s\n' "$1" "$(grep . "$2" | tail -n 1 | cut -c 1-240)"
    awk -v failed="$failed_test" '$0 ~ failed && ++shown <= 6 { print "    " substr($0, 1, 240) }' "$2"
}

is_past_deadline() { ((deadline && SECONDS >= deadline)); }

# required NAME COMMAND…: runs one step and prints its output in one piece. The other steps go on after a failure.
# A step that cannot run prints a line that starts with "skipped: "; under CI=true that fails it.
# A step that is stopped at its `deadline` is unfinished, unless one of its tests or seeds has failed already.
required() {
    local name=$1 log status result=passed seconds user system TIMEFORMAT='%0R %0U %0S'
    shift
    if is_past_deadline; then
        echo "unfinished 0 0 $name" >>"$results"
        return
    fi
    log="$(mktemp "$scratch/step.XXXXXX")"
    # Not `|| status=$?`: that would switch `set -e` off inside the step.
    set +e
    { time { (set -e; "$@") >"$log" 2>&1; }; } 2>"$log.time"
    status=$?
    set -e
    # Maven prints colour codes, and no line end after them, even in batch mode.
    sed -i -e 's/\x1b\[[0-9;]*m//g' -e "\$a\\" "$log"
    read -r seconds user system < <(tail -n 1 "$log.time")
    if ((status == 124 || status == 137)) && is_past_deadline && ! grep -qE "$failed_test" "$log"; then
        result=unfinished
    elif ((status != 0)); then
        result=FAILED
    elif grep -q '^skipped: ' "$log"; then
        if [[ $CI == true ]]; then result=FAILED; else result=skipped; fi
    fi
    {
        flock 9
        printf '\n=== %s\n' "$name"
        cat "$log"
        printf -- '--- %s: %s in %d s (exit status %d)\n' "$name" "$result" "$seconds" "$status"
        grep '^left out: ' "$log" >>"$scratch/left-out" || true
        if [[ $result == FAILED ]]; then
            cp "$log" "$logs/${name//[^[:alnum:]._]/-}.txt"
            failure_excerpt "$name" "$log" >>"$scratch/failures"
            failure_line "$name" "$log" >>"$scratch/failure-lines"
        fi
        echo "$result $seconds $((user + system)) $name" >&9
    } 9>>"$results"
}

is_selected() { [[ $1 == *"$HIND_CI_ONLY"* ]]; }

# step NAME COMMAND…: the same as `required` for a step that HIND_CI_ONLY may leave out.
step() {
    if is_selected "$1"; then required "$@"; fi
}

# skip REASON: ends a step that cannot run here.
skip() {
    echo "skipped: $1"
    exit 0
}

# needs PROGRAM…: skips the step unless all of them are installed.
needs() {
    local program
    for program in "$@"; do
        command -v "$program" >/dev/null || skip "$program is not installed"
    done
}

# time_limit SECONDS: prints them, or the time until the deadline if that is shorter.
time_limit() { echo $((!deadline || SECONDS + $1 <= deadline ? $1 : deadline > SECONDS ? deadline - SECONDS : 1)); }

# within SECONDS COMMAND…: a command that hangs fails instead.
within() { timeout --kill-after=20 "$(time_limit "$1")" "${@:2}"; }

# at_idle_priority COMMAND…: runs on the CPU time that the suites leave.
at_idle_priority() { "$idle" timeout --kill-after=20 "$(time_limit 5000)" "$@"; }

# steps_with RESULT: prints the names of the steps that have this result.
steps_with() { awk -v result="$1" '$1 == result' "$results" | cut -d ' ' -f 4-; }

# Prints the tests and subjects that were left out, the slowest steps and an excerpt of each failure; fails if a step failed or none ran.
summary() {
    if [[ -s $scratch/left-out ]]; then
        printf '\n=== tests that were left out\n'
        sort -u "$scratch/left-out" | cut -d ' ' -f 3-
    fi
    sort -k2,2rn "$results" >"$logs/steps.txt"
    printf '\n=== the ten slowest steps: result, seconds, CPU seconds\n'
    head "$logs/steps.txt"
    if [[ -n $(steps_with skipped) ]]; then printf '\n=== skipped steps\n%s\n' "$(steps_with skipped)"; fi
    if grep -qs '^left-out ' "$choice"; then
        printf '\n=== subjects that were left out for the budget: name, core-seconds, latest change\n'
        sed -n 's/^left-out //p' "$choice"
    fi
    if [[ -n $(steps_with unfinished) ]]; then printf '\n=== steps that were left out for the time limit\n%s\n' "$(steps_with unfinished)"; fi
    if [[ -f $scratch/failures ]]; then cat "$scratch/failures"; fi
    printf '\n=== %d s in all; the times of all steps and the logs of failures are in %s\n' "$SECONDS" "$logs"
    # Last, because a CI service may show only the end of the output.
    if [[ -f $scratch/failure-lines ]]; then cat "$scratch/failure-lines"; fi
    awk '{ count[$1]++ }
        END {
            printf "steps: %d passed, %d failed, %d skipped\n", count["passed"], count["FAILED"], count["skipped"]
            exit count["FAILED"] > 0 || NR == 0
        }' "$results"
}
