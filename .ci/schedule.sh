# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs steps side by side: the longest first, and as many as the cores can carry by the measured times in times.txt.

cores=$(nproc)
# Hundredths of a core. The steps at idle priority get the rest, and whatever the others leave while they wait.
capacity=$((cores * 85))
# What a step counts for at least, which bounds their number and their memory; and one that has not been measured.
load_min=15 load_unknown=50

declare -A measured_seconds=() measured_load=() planned=() job_load=()

read_times() {
    local seconds cpu name
    while read -r seconds cpu name; do
        measured_seconds[$name]=$seconds
        measured_load[$name]=$((100 * cpu / (seconds + 1)))
    done < <(grep -v '^#' .ci/times.txt)
}

# plan NAME COMMAND…: adds a step for `run_planned`, with the present deadline.
plan() {
    if is_selected "$1"; then planned[$1]="deadline=${deadline:?} required ${*@Q}"; fi
}

# Prints the planned steps. One that has not been measured comes first, since it may be long.
longest_first() {
    local name
    for name in "${!planned[@]}"; do echo "${measured_seconds[$name]:-99999} $name"; done | sort -k1,1rn -k2 | cut -d ' ' -f 2-
}

# The load of the steps that run. `jobs` lists them also inside a command substitution.
running_load() {
    local job sum=0
    for job in $(jobs -pr); do sum=$((sum + ${job_load[$job]:-0})); done
    echo "$sum"
}

# Prints the CPU time of all cores since the boot, and the part of it that was idle or went to work at idle priority.
cpu_ticks() { awk '$1 == "cpu" { printf "%.0f %.0f\n", $2 + $3 + $4 + $5 + $6 + $7 + $8 + $9, $3 + $5 + $6 }' /proc/stat; }

# Whether less than a fifth of the next second is spare. On a slower machine than that of times.txt, each step has a higher load
# than was measured, and too many steps at once would exceed their time limits.
cores_are_busy() {
    local all spare all_after spare_after
    read -r all spare < <(cpu_ticks)
    sleep 1
    read -r all_after spare_after < <(cpu_ticks)
    ((5 * (spare_after - spare) < all_after - all))
}

# Call it in a shell without other jobs. No step overtakes one that does not fit, or the busiest would be left for the end.
run_planned() {
    local name load names
    read_times
    mapfile -t names < <(longest_first)
    for name in "${names[@]}"; do
        load=${measured_load[$name]:-$load_unknown}
        load=$((load < load_min ? load_min : load > capacity ? capacity : load))
        while (($(running_load) + load > capacity)); do wait -n || true; done
        # One step for each core starts anyway, because the load may be that of other programs.
        while (($(jobs -pr | wc -l) >= cores)) && cores_are_busy; do :; done
        eval "${planned[$name]}" &
        job_load[$!]=$load
    done
    wait
}
