# shellcheck shell=bash
# Replaces the machines of Tests/Documentation/support.sh with containers that boot Debian's systemd from $DEBIAN_ROOT.
# They are in the page's namespaces, so their network has no route to anywhere else.
# shellcheck disable=SC2016,SC2029 # Some commands are expanded by a machine's shell, and some by this one.

disk=/dev/disk/by-id/data-disk

# Gives podman a store and locks of its own, and settings that also work inside a container.
prepare_containers() {
    export CONTAINERS_CONF=$MACHINES/containers.conf CONTAINERS_STORAGE_CONF=$MACHINES/storage.conf
    printf '%s\n' '[containers]' 'default_ulimits = ["nofile=20000:20000", "nproc=4096:4096"]' \
        '[engine]' 'runtime = "runc"' 'cgroup_manager = "cgroupfs"' 'events_logger = "none"' >"$CONTAINERS_CONF"
    printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/store"\nrunroot = "/run/store"\n' "$MACHINES" \
        >"$CONTAINERS_STORAGE_CONF"
    mount -t tmpfs run /run && mount -t tmpfs shm /dev/shm || return
    trap remove_containers EXIT
}

# Control groups would outlive the namespaces.
remove_containers() {
    local name
    for name in $(podman ps --format '{{.Names}}'); do
        ssh "$name" journalctl -q -o cat -u 'concord*' -u '*concord.mount' </dev/null >"$MACHINES/$name.log"
    done
    podman rm --all --force --time 0 >/dev/null
}

machine() { # name, address
    local files
    files=$(mktemp -d -p "$MACHINES")
    mkdir -m 755 "$files"/{root,changes,work}
    mount -t overlay root -o "lowerdir=$DEBIAN_ROOT,upperdir=$files/changes,workdir=$files/work" "$files/root"
    # The disk is an image, so that no command of a page can reach a device of the host.
    truncate -s 1G "$files/root/disk.img"
    echo "L $disk - - - - /disk.img" >"$files/root/etc/tmpfiles.d/disk.conf"
    ip netns add "$1"
    # A read-only /proc/sys keeps systemd off the host's settings, and LoadCredential= needs a shared root. With
    # control groups of version 1, podman binds the host's hierarchy, through which one machine could stop another.
    podman create --name "$1" --hostname "$1" --systemd always --privileged --cgroupns private --umask 0022 \
        --network "ns:/run/netns/$1" --rootfs "$files/root" sh -ec '
        mount --bind -o ro /proc/sys /proc/sys
        mount --make-rshared /
        umount /sys/fs/cgroup/systemd/release_agent /sys/fs/cgroup/systemd 2>/dev/null || true
        exec /lib/systemd/systemd' >/dev/null
    boot "$1" && plug "$1" "$2" "$1"
}

boot() {
    local name
    for name; do
        podman start "$name" >/dev/null && podman inspect --format '{{.State.Pid}}' "$name" >"$MACHINES/$name" || return
    done
    for name; do await "ssh $name systemctl is-active basic.target"; done
}

reboot_machines() {
    local name
    for name; do ssh "$name" systemctl start --no-block --job-mode=replace-irreversibly poweroff.target || true; done
    podman wait "$@" >/dev/null && boot "$@"
}

power_cut() { podman kill "$@" >/dev/null && podman wait "$@" >/dev/null; }

holders() { PYTHONPATH=$ROOT/Sources/Client/python/src /usr/bin/python3 -B "$ROOT/Tests/EndToEnd/Systemd/holders.py" "$1"; }

destroy() {
    podman rm --force --time 0 "$1" >/dev/null
    ip link delete "to-$1"
    ip netns delete "$1"
    rm "$MACHINES/$1"
}

give_disk() { ssh "$1" mkfs.ext4 -q $disk && concord-deploy disk $disk "$1"; }

fill_disk() {
    ssh "$1" 'cd /var/lib/concord/ && fallocate -l "$(df -B1 --output=avail . | tail -n 1)" lost+found/filler'
}

grow_disk() { ssh "$1" rm /var/lib/concord/lost+found/filler; }

knows_memory_limit() {
    curl -s --cacert pki/ca.crt -H @<(echo "Authorization: Bearer $(<admin.token)") https://10.0.0.1:7400/metrics |
        grep '^concord_memory_limit_bytes 2147483648$'
}

# MARK: A fleet

begin_lookups() {
    local name
    for name in web1 web2 web3; do
        ssh $name 'cat >/lookups.py && systemd-run --unit lookups -p StandardOutput=file:/lookups python3 /lookups.py' \
            <"$ROOT/Tests/EndToEnd/Systemd/lookups.py" || return
    done
}

# Each agent has given nothing but the service's address, and is still being asked.
no_lookup_has_failed() {
    local name
    for name in web1 web2 web3; do
        ssh $name 'systemctl is-active --quiet lookups && [ -s /lookups ] && ! grep -m 20 -vx 10.0.1.7 /lookups' || return
    done
}

has_fired() { [ -n "$(query "max_over_time(ALERTS{alertname='$1',alertstate='firing'}[1d])")" ]; }

# MARK: Release 0.5.0

runs_old_release() { [ "$(concord status | grep -c ' 0\.5\.0')" = "$1" ]; }

upgrade_and_go_back() (
    cd ~/concord-admin || exit
    # shellcheck source=/dev/null
    . ./admin.env && runs_old_release 3 &&
        provide_package && concord-deploy upgrade a c && runs_old_release 1 &&
        PACKAGE=$OLD_PACKAGE provide_package && concord-deploy upgrade a c && runs_old_release 3 && provide_package
)

is_upgraded() {
    runs_old_release 0 && ! ssh c grep LEVEL_MAX /etc/concord/concord.env && [ "$(concord get /greeting)" = hello ] &&
        ssh c mountpoint /var/lib/private/concord
}
