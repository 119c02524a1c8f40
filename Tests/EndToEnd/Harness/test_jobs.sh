#!/usr/bin/env bash
# Runs the workload `jobs` under each fault.
# Every run must be valid, with 200 hand-overs a minute over several locks, 20 of them during a fault.
# Words: [--seconds N] [--old DIR] [FAULT...]    FAULTs limit the runs with this build, and `none` stands for no fault.
# DIR is the absolute path of the programs of release 0.2.0, whose overlaps the harness must then report too.
set -euo pipefail

seconds=60
old=
faults=()
while [ $# -gt 0 ]; do
    case $1 in
        --seconds) seconds=${2:?--seconds needs a number} && shift ;;
        --old) old=$(realpath "${2:?--old needs a directory}") && shift ;;
        -*) echo "unknown flag $1" >&2 && exit 2 ;;
        *) faults+=("$1") ;;
    esac
    shift
done
[ ${#faults[@]} -gt 0 ] || faults=(
    release revoke delete evict wrapper-term wrapper-int wrapper-kill wrapper-stop freeze proxy rebuild restore
    kill pause partition restart
)
failures=0

fail() {
    echo "FAILED $name: $1" >&2
    sed 's/^/    /' "$store.txt" >&2
    failures=$((failures + 1))
    return 1
}

# Runs the harness as $name, and checks the exit code of the run and of a second check of its history.
run() { # exit code, flags of the run
    local status=0 again=0
    store=$PWD/$name
    concord-jepsen run --workload jobs --store "$store" "${@:2}" >"$store.txt" 2>&1 || status=$?
    [ $status = "$1" ] || fail "the run ended with $status instead of $1" || return
    concord-jepsen check --workload jobs "$store/history.jsonl" >"$store.check" 2>&1 || again=$?
    [ $again = "$1" ] || fail "the check of the history ended with $again instead of $1" || return
    ! grep -qsF "JEPSEN_HOLDER=$store/" /proc/[0-9]*/environ || fail "a job has survived the harness"
}

valid() { # fault
    local name=$1 store line handovers locks during refused
    run 0 --nemesis "$1" --time "${seconds}s" || return
    line=$(sed -n 's/^covered *//p' "$store.txt")
    read -r handovers locks during refused <<<"${line//[^0-9 ]/}"
    ((handovers * 60 >= 200 * seconds && locks >= 3)) || fail "too few hand-overs" || return
    [ "$1" = none ] || ((during * 60 >= 20 * seconds)) || fail "too few hand-overs during a fault" || return
    # Without a late write, the run would say nothing about fencing.
    [[ ! $1 =~ ^(release|revoke|freeze)$ ]] || ((refused > 0)) || fail "no late write was refused" || return
    echo "ok $name: $line"
    grep '^skipped' "$store.txt" || true
}

reported() { # name, fault, shape
    local name=old-$1 store file job="job [0-9]+ \(shape $3[,)][^\`]*\`[^\`]*bash job [^\`]*\`"
    run 1 --nemesis "$2" --shapes "$3" --time 20s --concord "$old/concord" --concordd "$old/concordd" || return
    for file in "$store.txt" "$store.check" "$store/report.html"; do
        grep -qE "worked at once from .*$job.*$job.* fault: $2 " "$file" ||
            fail "$file does not show two jobs and the fault" || return
    done
    echo "ok $name: $(grep -oE '^.* worked at once from [0-9.]+ s to [0-9.]+ s' "$store.txt")"
}

if [ -n "$old" ]; then
    reported release release script || true
    reported timeout proxy timeout || true
    reported dying-shell wrapper-term dying-shell || true
    reported rebuild rebuild script || true
fi
for fault in "${faults[@]}"; do valid "$fault" || true; done
[ $failures = 0 ]
