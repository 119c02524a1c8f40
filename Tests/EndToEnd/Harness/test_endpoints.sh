#!/usr/bin/env bash
# Runs the harness with --endpoints on a cluster with TLS, using a token that is limited to one prefix.
# shellcheck disable=SC2016  # The harness's shell expands the commands of the faults.
set -Eeuo pipefail
trap 'echo "this failed: $BASH_COMMAND" >&2' ERR

concordd dev --secure --data data >dev.log 2>&1 &
export CONCORD_ENDPOINTS=https://127.0.0.1:7400,https://127.0.0.1:7410,https://127.0.0.1:7420
export CONCORD_CA_FILE=data/tls/ca.crt CONCORD_TOKEN_FILE=data/admin.token
for _ in $(seq 100); do
    concord put --parents /tests/kept yes 2>/dev/null && break
    sleep 0.2
done
concord role set tests --allow kv:write:/tests/
concord token create tests --role tests --out tests.token
grep -h '"event":"listening"' data/*.log data/*/*.log 2>/dev/null |
    sed 's/.*"client":"[^"]*:\([0-9]*\)".*"process":\([0-9]*\).*/\1 \2/' | sort -u | cut -d ' ' -f 2 >pids || true
[ "$(wc -l <pids)" = 3 ]

run=(concord-jepsen run --endpoints "$CONCORD_ENDPOINTS" --token-file tests.token)
member='$(sed -n "$((MEMBER_INDEX + 1))p" pids)'
pause=(--fault "kill -STOP $member; touch paused; sleep 1" --heal "kill -CONT $member; rm paused")
isClean() { [ "$(concord ls /tests | wc -l)" = 1 ] && [ "$(concord get /tests/kept)" = yes ] && [ ! -e paused ]; }
isUnknown() { # the expected text, then options
    local code=0
    "${run[@]}" --time 2s "${@:2}" >output 2>&1 || code=$?
    [ $code = 2 ] && grep -F -- "$1" output && isClean
}

# The second counter would be answered from the first one's idempotency keys, if runs shared them.
for workload in register append counter counter set queue; do
    "${run[@]}" --prefix /tests --workload $workload --time 1s | grep -E '^(operations|checked|verdict) '
    isClean
done
"${run[@]}" --prefix /tests --time 5s "${pause[@]}" --store paused-run
grep -q 'Checked: ' paused-run/report.html
grep -q 'Untested: whether the cluster recovers from a fault of its leader' paused-run/report.html
isClean

isUnknown 'kv:write' --prefix /
isUnknown 'create it first' --prefix /tests/missing
isUnknown '--fault ended with 3' --prefix /tests --fault 'touch paused; exit 3' --heal 'rm paused'
# Ordinary refusals, such as a comparison that is false, are no evidence of a fault.
for workload in register append counter set queue; do
    isUnknown 'showed no effect' --prefix /tests --workload $workload --fault true --heal true
done
began=$SECONDS
isUnknown 'showed no effect' --prefix /tests --fault true --heal 'nohup sleep 400 &'
((SECONDS - began < 200))
isUnknown 'cannot be used with --endpoints' --nemesis kill
concord quota set /tests --keys 8
isUnknown "every member refuses the run's writes" --prefix /tests --workload set
concord quota remove /tests

# The first refusal names all the rights that the workload lacks, and those suffice.
isUnknown 'kv:admin, locks:write and leases:write' --prefix /tests --workload lock
concord role set tests --allow kv:admin:/tests/ --allow locks:write:/tests/ --allow leases:write
"${run[@]}" --prefix /tests --workload lock --time 2s | grep '^verdict '
isClean

# With the right to read the members' status, a report names them, and the first fault hits the leader.
run=(concord-jepsen run --endpoints 'https://127.0.0.1:7400,https://127.0.0.1:7400')
isUnknown 'twice' --prefix /tests
run=(concord-jepsen run --endpoints 'https://127.0.0.1:7400,https://localhost:7400')
isUnknown 'are the same member' --prefix /tests
concord-jepsen run --endpoints https://127.0.0.1:7400 --prefix /tests --time 1s >output
[ "$(grep -c 'is not among --endpoints' output)" = 2 ]
run=(concord-jepsen run --endpoints "$CONCORD_ENDPOINTS")
other='$(sed -n "$(((MEMBER_INDEX + 1) % 3 + 1))p" pids)'
isUnknown 'the leader, but it harmed m' --prefix /tests --fault "kill -STOP $other; sleep 1" --heal "kill -CONT $other"
grep '^untested .* a fault of its leader' output
# The leader fails requests, but stays in office.
ip rule add priority 2 table local
ip rule delete priority 0
rule='priority 1 dport $((7400 + 10 * MEMBER_INDEX)) prohibit'
"${run[@]}" --prefix /tests --time 2s --fault "ip rule add $rule; sleep 1" --heal "ip rule delete $rule" >output
grep 'the leader: m. failed' output
grep '^untested .* a fault of its leader' output
isUnknown 'showed no effect' --prefix /tests --workload lock --fault true --heal true
"${run[@]}" --prefix /tests --workload lock --time 5s "${pause[@]}" --store signed-run | tee output
for file in output signed-run/report.html; do
    grep -qE 'the cluster is [0-9a-f]{16}' "$file"
    grep -qE 'm3 is https://127.0.0.1:7420: name .*, version [0-9].*, role ' "$file"
    grep -qE '[0-9]+ more operations went to a resource in the harness' "$file"
    grep -qE '[0-9]+ × the cluster recovers from a fault of its leader' "$file"
done

"${run[@]}" --prefix /tests --time 10s "${pause[@]}" &
until [ -e paused ]; do sleep 0.1; done
kill $!
wait $! || [ $? = 2 ]
isClean
