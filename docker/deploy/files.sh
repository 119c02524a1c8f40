# shellcheck shell=bash
# The part of concord-deploy that reads and writes the files on the workstation.
# shellcheck disable=SC2015,SC2034 # In 'A && B || fail', either failure is meant. concord-deploy reads `names`.

setting() { sed -nE "s/\s*$//; s/^\s*$2\s*=\s*[\"']?([^\"']*).*/\1/p" "$1.env" | tail -n 1; } # member, variable

configure() { # member, VARIABLE=VALUE...
    local assignment
    for assignment in "${@:2}"; do
        [ "$(setting "$1" "${assignment%%=*}")" != "${assignment#*=}" ] || continue
        {
            sed "/^\s*${assignment%%=*}\s*=/d" "$1.env" | awk 1
            [ -z "${assignment#*=}" ] || echo "$assignment"
        } >"$1.env.new"
        mv "$1.env.new" "$1.env"
    done
}

configure_all() {
    local member
    for member in $(members); do configure "$member" "$@"; done
}

members() {
    local file
    for file in *.env; do [ "$(setting "${file%.env}" CONCORD_NAME)" != "${file%.env}" ] || echo "${file%.env}"; done
}

# Sets `names` to the given members, or to all.
choose() {
    for name; do
        grep -qxFe "$name" <<<"$(members)" || fail "'$name' is no member here; the members are $(members | xargs)"
    done
    if [ $# = 0 ]; then mapfile -t names < <(members); else names=("$@"); fi
}

# Sets `name`, `address`, and `host`, which is the address as a URL has it.
parse_member() {
    local byte='(25[0-5]|(2[0-4]|1[0-9]|[1-9]|)[0-9])'
    name=${1%%=*} address=${1#*=}
    address=${address#[} address=${address%]} host=$address
    [[ $1 == *=* && $name =~ ^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$ ]] ||
        fail "'$1' is not NAME=ADDRESS, such as a=10.0.0.1"
    [[ ! $name =~ ^(admin|agent|backup)$ ]] || fail "a member cannot be called $name, because $name.env has another use"
    if [[ $address =~ ^[0-9A-Fa-f]*(:[0-9A-Fa-f]*){2,7}$ ]]; then
        host=[$address]
    elif [[ ! $address =~ ^($byte\.){3}$byte$ ]]; then
        fail "'$address' is not an IP address; a member listens on it, so give no host name and no port"
    fi
    [[ ! $address =~ ^(127\..*|0\.0\.0\.0|::1?)$ ]] || fail "other machines cannot reach $name at $address"
}

endpoints() { # members
    local member url
    for member; do
        url=$(setting "$member" CONCORD_ADVERTISE_CLIENT)
        echo "${url:-https://$(setting "$member" CONCORD_LISTEN)}"
    done | paste -sd ,
}

others() { members | grep -vxFe "$1" || true; }

write_endpoints() {
    # shellcheck disable=SC2046 # Names have no spaces.
    sed -i "s|^export CONCORD_ENDPOINTS=.*|export CONCORD_ENDPOINTS='$(endpoints $(members))'|" admin.env
}

# A running member takes a new certificate at once, so a wrong one would lock its clients out.
check_certificate() { # member
    local file=pki/members/$1/server.crt flags=() said
    command -v openssl >/dev/null && [ -e "$file" ] && [ -z "$(setting "$1" CONCORD_TLS_CERT)" ] || return 0
    # An advertised URL may lead to a proxy with a certificate of its own.
    [ -n "$(setting "$1" CONCORD_ADVERTISE_CLIENT)" ] ||
        flags=(-verify_ip "$(setting "$1" CONCORD_LISTEN | sed 's/:[0-9]*$//; s/[][]//g')")
    said=$(openssl verify -partial_chain -CAfile pki/ca.crt -untrusted "$file" "${flags[@]}" "$file" 2>&1) ||
        fail "clients would refuse $file, so $1 got nothing. Issue it again with 'concord tls member':"$'\n'"$said"
}

warn_of_backups() { # member, advice...
    ! grep -sqxFe "$1" backup.machine || echo "concord-deploy: $1 has been taking the nightly backups. ${*:2}" >&2
}

new_secret() {
    od -An -v -N32 -tx1 /dev/urandom | tr -d ' \n' >cluster.secret.new
    sync cluster.secret.new
    mv cluster.secret.new cluster.secret
}

init() {
    local entry list='' hosts=() entries
    IFS=', ' read -ra entries <<<"$*"
    for entry in "${entries[@]}"; do
        parse_member "$entry"
        [[ ,$list != *",$name="* && $list != *"=$host:"* ]] || fail "$entry repeats a name or an address"
        list+=$name=$host:7401, hosts+=("$name=$address")
    done
    for name in $(members); do
        [ "$(setting "$name" CONCORD_CLUSTER)" = "${list%,}" ] ||
            fail "this directory belongs to another set of members: use an empty one, or 'concord-deploy add'"
        [ -s cluster.secret ] && [ -s pki/ca.key ] || fail 'cluster.secret or pki is missing: bring back your copy'
    done
    [ -e pki/ca.key ] || concord tls init pki >/dev/null
    [ -s cluster.secret ] || new_secret
    for entry in "${hosts[@]}"; do
        parse_member "$entry"
        [ ! -e "$name.env" ] || { echo "kept $name.env" && continue; }
        concord tls member pki "$name" --host "$address" >/dev/null
        printf 'CONCORD_%s\n' "NAME=$name" "LISTEN=$host:7400" "PEER_LISTEN=$host:7401" "CLUSTER=${list%,}" \
            DATA=/var/lib/concord TLS_DIR=/etc/concord/tls CLUSTER_SECRET_FILE=/etc/concord/cluster.secret >"$name.env"
        echo "wrote $name.env and pki/members/$name"
    done
    [ ! -e admin.env ] || return 0
    printf 'export CONCORD_%s=%q\n' ENDPOINTS none CA_FILE "$PWD/pki/ca.crt" TOKEN_FILE "$PWD/admin.token" >admin.env
    write_endpoints
    echo 'wrote admin.env'
}

set_variables() {
    local assignment known
    known=$(concordd help serve)
    for assignment; do
        [[ $assignment =~ ^CONCORD_[A-Z_]+=[^[:cntrl:]]*$ ]] || fail "'$assignment' is not CONCORD_VARIABLE=VALUE"
        # A misspelt variable that is in a file can be removed.
        [ -z "${assignment#*=}" ] && grep -q "^$assignment" ./*.env || grep -qw "${assignment%%=*}" <<<"$known" ||
            fail "${assignment%%=*} is no setting: see 'concordd help serve'"
        [[ ! ${assignment%%=*} =~ ^CONCORD_(NAME|LISTEN|PEER_LISTEN|CLUSTER_SECRET)$ ]] ||
            fail "${assignment%%=*} cannot be set for all members"
    done
    configure_all "$@"
}
