#!/usr/bin/env bash
# Runs the four example programs against a three-member cluster whose leader is killed again and again.
#
#   docs/examples/run.sh [SECONDS]        how long the programs work (default 20)
#
# Exits with 0 if every program's own check holds. Uses the programs in CONCORD_BIN (default .build/release), and kills
# only processes that it started.
set -euo pipefail

seconds=${1:-20}
bin=${CONCORD_BIN:-$(dirname "$0")/../../.build/release}
examples=(scheduler work-queue rate-limiter service)

fail() {
    echo "examples: $*" >&2
    exit 1
}

[[ $seconds =~ ^[1-9][0-9]{0,3}$ ]] || fail "SECONDS must be a number from 1 to 9999"
for program in concordd concord "${examples[@]/#/example-}"; do
    [ -x "$bin/$program" ] || fail "$bin/$program is missing; build it with: bash .ci/build"
done
for variable in $(compgen -e | grep '^CONCORD_' || true); do unset "$variable"; done

work=$(mktemp -d)
clean_up() {
    local status=$?
    for job in $(jobs -p); do kill "$job" 2>/dev/null || true; done
    wait
    if [ $status = 0 ]; then rm -rf "$work"; else echo "examples: logs and data are kept in $work" >&2; fi
}
trap clean_up EXIT
trap 'exit 130' INT TERM

declare -A port process
base=$((20000 + RANDOM % 12000))
is_taken() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
for name in a b c; do
    while is_taken $base || is_taken $((base + 1)); do base=$((base + 2)); done
    port[$name]=$base
    peers+=${peers:+,}$name=127.0.0.1:$((base + 1))
    export CONCORD_ENDPOINTS+=${CONCORD_ENDPOINTS:+,}http://127.0.0.1:$base
    base=$((base + 2))
done

start() { # member
    "$bin/concordd" serve --name "$1" --data "$work/$1" --listen "127.0.0.1:${port[$1]}" \
        --peer-listen "127.0.0.1:$((port[$1] + 1))" --cluster "$peers" >>"$work/$1.log" 2>&1 &
    process[$1]=$!
}

# Waits until all members are ready, and sets $leader.
find_leader() {
    local deadline=$((SECONDS + 60)) status
    until status=$("$bin/concord" status 2>/dev/null) && [ "$(grep -c '  ready$' <<<"$status")" = 3 ] &&
        leader=$(awk '$2 == "leader" { print $1; exit }' <<<"$status") && [ -n "$leader" ]; do
        [ $SECONDS -lt $deadline ] || fail "the cluster is not ready after a minute"
        sleep 0.2
    done
}

for name in a b c; do start $name; done
find_leader
end=$((SECONDS + seconds))
for name in "${examples[@]}"; do
    timeout $((seconds + 90)) "$bin/example-$name" "$seconds" >"$work/$name.log" 2>&1 &
    process[$name]=$!
done

kills=0
while sleep "0.$((RANDOM % 7 + 3))" && find_leader && [ $SECONDS -lt $end ]; do
    { kill -KILL "${process[$leader]}" && wait "${process[$leader]}"; } 2>/dev/null || true
    kills=$((kills + 1))
    sleep 0.3
    start "$leader"
done

failed=()
for name in "${examples[@]}"; do
    wait "${process[$name]}" || failed+=("$name")
    printf '%-13s %s\n' "$name" "$(head -n 5 "$work/$name.log")"
done
[ ${#failed[@]} = 0 ] || fail "failed: ${failed[*]}"
[ $kills -ge 3 ] || fail "the leader was killed only $kills times; allow more seconds"
echo "examples: all checks held while the leader was killed $kills times"
