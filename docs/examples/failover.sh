#!/usr/bin/env bash
# Demonstrates that killing the leader loses no data.
#
#   docs/examples/failover.sh [DIR]        DIR: the files to import (default /usr/share/zoneinfo)
#
# Starts a three-member cluster on free ports and imports DIR through a follower. After 500 files, it kills the leader
# with SIGKILL. When the import is done, it restarts that member, exports from it and from the other follower, and
# compares both exports with DIR. Files that the import skipped as too large are ignored.
#
# Prints "identical" and exits with 0 if nothing was lost. Uses the programs in CONCORD_BIN (default .build/release),
# and kills only processes that it started.
set -euo pipefail

source_directory=${1:-/usr/share/zoneinfo}
bin=${CONCORD_BIN:-.build/release}
kill_after=500

fail() {
    echo "failover: $*" >&2
    exit 1
}

for program in concordd concord; do
    [ -x "$bin/$program" ] || fail "$bin/$program is missing; build it with: bash .ci/build"
done
[ -d "$source_directory" ] || fail "$source_directory is no directory"

# Ignore any Concord settings in the caller's environment.
for variable in $(compgen -e | grep '^CONCORD_' || true); do unset "$variable"; done

work=$(mktemp -d)
started=()
finished=no
clean_up() {
    for process in "${started[@]}"; do
        kill "$process" 2>/dev/null || true
    done
    for process in "${started[@]}"; do
        wait "$process" 2>/dev/null || true
    done
    if [ "$finished" = yes ]; then
        rm -rf "$work"
    else
        echo "failover: logs and data are kept in $work" >&2
    fi
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# Waits until a command succeeds: wait_until SECONDS WHAT COMMAND...
wait_until() {
    local deadline=$((SECONDS + $1)) what=$2
    shift 2
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || fail "waited in vain for $what"
        sleep 0.05
    done
}

is_free() {
    ! (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null
}

free_base_port() {
    local base offset
    for _ in $(seq 100); do
        base=$((20000 + RANDOM % 12000))
        for offset in 0 1 10 11 20 21; do
            is_free $((base + offset)) || continue 2
        done
        echo "$base"
        return
    done
    fail "no free ports were found"
}

base=$(free_base_port)
"$bin/concordd" dev --port "$base" --data "$work/data" >"$work/dev.log" 2>&1 &
started+=($!)
wait_until 30 "the cluster" grep -q '^ready' "$work/dev.log"

# These parse lines such as "  a  http://127.0.0.1:20000  process 123  log …".
url_of() { awk -v name="$1" '$1 == name && $3 == "process" { print $2 }' "$work/dev.log"; }
process_of() { awk -v name="$1" '$1 == name && $3 == "process" { print $4 }' "$work/dev.log"; }

find_leader() {
    leader=$("$bin/concord" --endpoints "$(url_of a)" status 2>/dev/null | awk '$2 == "leader" { print $1 }')
    [ -n "$leader" ]
}
wait_until 30 "a leader" find_leader
followers=()
for name in a b c; do
    [ "$name" = "$leader" ] || followers+=("$name")
done
entrance=${followers[0]}
third=${followers[1]}
echo "leader $leader; importing $source_directory through $entrance"

mkfifo "$work/progress"
"$bin/concord" --endpoints "$(url_of "$entrance")" import "$source_directory" /failover \
    --in-flight 4 --batch 1 --progress lines --progress-every "$kill_after" >"$work/import.log" 2>"$work/progress" &
importer=$!
started+=("$importer")
killed=no
: >"$work/skipped"
while IFS= read -r line; do
    echo "  $line"
    case $line in
    "skipped "*": too_large: "*)
        skipped=${line#skipped }
        echo "${skipped%%: too_large: *}" >>"$work/skipped"
        ;;
    esac
    if [ "$line" = "imported $kill_after" ] && [ "$killed" = no ]; then
        kill -9 "$(process_of "$leader")"
        kill -0 "$importer" 2>/dev/null || fail "the import had ended before the leader was killed"
        killed=yes
        echo "  killed the leader $leader"
    fi
done <"$work/progress"
status=0
wait "$importer" || status=$?
# Exit code 3 means that the import finished but skipped some files.
[ "$status" = 0 ] || [ "$status" = 3 ] || fail "the import failed: $(cat "$work/import.log")"
[ "$killed" = yes ] || fail "the import had ended before $kill_after files; name a directory with more"
grep -q "^imported $kill_after files" "$work/import.log" && fail "the import had ended before the leader was killed"
cat "$work/import.log"

# Finds the restart command that "concordd dev" printed for the killed member.
restart_command() {
    command=$(awk -v name="$leader" \
        'found { sub(/^.* serve /, "serve "); print; exit } $1 == "member" && $2 == name { found = 1 }' "$work/dev.log")
    [ -n "$command" ]
}
wait_until 10 "the command to start $leader again" restart_command
echo "starting $leader again: concordd $command"
# Word splitting is safe here, because no argument contains quotes or spaces.
# shellcheck disable=SC2086
"$bin/concordd" $command 2>"$work/restarted.log" &
started+=($!)

expected=$source_directory
if [ "$status" = 3 ]; then
    expected=$work/expected
    cp -rL "$source_directory" "$expected"
    while IFS= read -r file; do rm "$expected/${file#"$source_directory"/}"; done <"$work/skipped"
fi

for name in "$third" "$leader"; do
    "$bin/concord" --endpoints "$(url_of "$name")" export /failover "$work/export-$name"
    diff -r "$expected" "$work/export-$name" || fail "the export from $name differs"
    echo "the export from $name equals $source_directory"
done
finished=yes
echo identical
