# shellcheck shell=bash
# What the shell that runs a page's commands knows beyond a reader's. plans.py calls these functions.

set -o pipefail
set -o errtrace

# Runs commands, and reports the exit code of the last one that failed. Like a reader's shell, it goes on after a failure.
typed() {
    local failure=0
    trap 'failure=$?' ERR
    eval "$1"
    printf '\036%d\036' "$failure"
}

# Repeats a command until it succeeds. The caller limits the time.
await() { until eval "$1" >/dev/null 2>&1; do sleep 0.1; done; }

# Waits for the line "ready", as a reader does.
cluster() {
    # A background job opens its log late, so the "ready" of an earlier cluster could still be there.
    rm -f dev.log
    concordd dev "$@" >dev.log 2>&1 &
    dev=$!
    await "grep '^ready' dev.log"
}

stop_cluster() { kill "$dev" && wait "$dev"; }

# PostgreSQL refuses to run as root.
postgresql() {
    local programs=(/usr/lib/postgresql/*/bin) nobody=(unshare --map-user=65534 --map-group=65534)
    export PGHOST=$PWD PGUSER=guide PGDATABASE=postgres
    "${nobody[@]}" "${programs[-1]}/initdb" -D postgres -U guide -A trust --no-locale --no-sync >postgres.log
    "${nobody[@]}" "${programs[-1]}/postgres" -D postgres -k "$PWD" -c listen_addresses= >>postgres.log 2>&1 &
    await pg_isready
}

# Starts an empty machine, to which the stand-in for ssh leads. It has its own network, /etc, /run and /var.
machine() { # name, address
    local files keeper
    files=$(mktemp -d -p "$MACHINES")
    mkdir "$files"/{etc,work,home}
    cp /etc/group "$files/etc"
    # shellcheck disable=SC2016 # The machine's shell expands these.
    unshare --net --mount --uts sh -ec '
        hostname "$2"
        mount -t overlay etc -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" /etc
        for directory in /etc/systemd /etc/concord /mnt /run /var; do
            [ ! -d $directory ] || mount -t tmpfs -o size=100G,mode=755 disk $directory
        done
        mkdir -p /etc/systemd/system /run/systemd/system /var/lib /var/log /var/backups /var/tmp
        cd "$1/home"
        touch ../up
        exec sleep infinity' - "$files" "$1" &
    keeper=$!
    await "[ -e $files/up ]"
    echo $keeper >"$MACHINES/$1"
    plug "$1" "$2" $keeper
}

plug() { # name, address, network namespace
    ip link show lan >/dev/null 2>&1 || { ip link add lan up type bridge && ip address add 10.0.0.100/16 dev lan; }
    ip link add "to-$1" up master lan type veth peer name eth0 address "02:00:00:00:00:0${2##*.}" netns "$3"
    ssh "$1" <<<"ip link set lo up && ip address add $2/16 dev eth0 && ip link set eth0 up"
}

renumber() { ssh "$1" <<<"ip address flush dev eth0 && ip address add $2/16 dev eth0"; }

# Ends a machine with all its processes and files.
destroy() {
    ssh "$1" systemctl kill concord
    ip link delete "to-$1"
    kill "$(cat "$MACHINES/$1")"
    rm "$MACHINES/$1"
}

# Takes running machines off the network, and out of the reach of ssh.
cut_off() {
    local name
    for name; do ip link set "to-$name" down && mv "$MACHINES/$name"{,.away} || return; done
}

reconnect() {
    local name
    for name; do mv "$MACHINES/$name"{.away,} && ip link set "to-$name" up || return; done
}

is_superseded() { ssh "$1" 'journalctl -u concord | grep cluster_superseded && ! systemctl is-active concord'; }

# Makes the disk of a machine as small as what it holds, or large again.
fill_disk() { ssh "$1" 'mount -o "remount,size=$(df --output=used /var | tail -n 1 | tr -d " ")k" /var'; }
grow_disk() { ssh "$1" mount -o remount,size=100G /var; }

# Succeeds if this many members are voters and ready.
voters() { [ "$(concord member list | grep -cE ' (voter|leader)\b')" = "$1" ] && [ "$(concord status | grep -c ' ready$')" = "$1" ]; }

lose_disk() { ssh "$1" 'systemctl stop concord && rm -rf /var/lib/concord/*'; }

# These machines have no disk to give.
give_disk() { :; }

mount_share() { ssh "$1" 'mkdir -p /mnt/offsite && mount -t tmpfs share /mnt/offsite'; }

# The stand-in for apt-get takes any file for the package.
provide_package() { cp "${PACKAGE:-$ROOT/LICENSE}" ~/concord-admin/concord.deb; }

install_manual() { mount -t tmpfs manual /usr/share/doc && ln -s "$ROOT/docs" /usr/share/doc/concord; }

start_prometheus() { # configuration
    prometheus --config.file "$1" --storage.tsdb.path ~/series --web.listen-address 127.0.0.1:9090 \
        >~/prometheus.log 2>&1 &
    echo $! >~/prometheus.pid
}

# Prints the ids and the values of a query's result.
query() {
    curl -fsS 127.0.0.1:9090/api/v1/query --data-urlencode "query=$1" | jq -r '.data.result[] | .metric.id // .value[1]'
}

is_scraped() { [ "$(query 'sum(up)')" = "$1" ]; }

panel_shows() { # part of its title, words
    local expression
    jq -r --arg title "$1" '.panels[] | select(.title | contains($title)).targets[].expr | gsub("[$]job"; "concordd")' \
        "$ROOT/docs/reference/monitoring/dashboard.json" |
        while read -r expression; do query "$expression"; done | xargs | grep -w "$2"
}

agent_is_well() {
    [ "$(ssh "$1" curl -fs 127.0.0.1:7400/metrics | grep -cE '^concord_agent_(attached 1|cut_off 0|faults 0)$')" = 3 ]
}

agent_processes() { for m in web1 web2 web3; do ssh $m systemctl show --value --property MainPID concord-agent; done; }

# Stale answers could hide for an hour that an agent is locked out.
agents_have_carried_on() {
    agent_processes | diff ~/agent-processes - && for m in web1 web2 web3; do await "agent_is_well $m"; done
}

secure_cluster() {
    cluster --secure
    export CONCORD_ENDPOINTS=https://127.0.0.1:7400,https://127.0.0.1:7410,https://127.0.0.1:7420
    export CONCORD_CA_FILE=concord-data/tls/ca.crt CONCORD_TOKEN_FILE=concord-data/admin.token
}

# An hourly job that is asked for twice must be asked for in one hour. A call in the last 45 s waits for the next.
not_near_the_hour() { await "[[ \$(date -u +%M%S) < 5830 ]]"; }

# The README's commands are typed in a clone, but must leave their files here. With CONCORD_BIN, they build nothing.
# shellcheck disable=SC2317 # The page's commands call these functions.
in_clone() {
    make() {
        if [ -n "${CONCORD_BIN:-}" ]; then
            concordd dev
        else
            HOME=$READER_HOME command make -C "$ROOT" "$@" ARGS="--data $PWD/concord-data"
        fi >"$MACHINES/make.log" 2>&1
    }
    swift() {
        if [ -n "${CONCORD_BIN:-}" ]; then
            "${@:2}"
        else
            HOME=$READER_HOME command swift "$1" --package-path "$ROOT" "${@:2}"
        fi 2>>"$MACHINES/swift.log"
    }
}

# A member that was just built serves the description of the API that is in the clone.
same_api() { [ -n "${CONCORD_BIN:-}" ] || curl -fsS 127.0.0.1:7400/openapi.yaml | cmp - "$ROOT/docs/openapi.yaml"; }

# shellcheck source=../EndToEnd/Systemd/machines.sh
[ -z "${DEBIAN_ROOT:-}" ] || . "$ROOT/Tests/EndToEnd/Systemd/machines.sh"
