import Testing

/// The mistakes and accidents of operators, against real members.
@Suite(.serialized) struct OperatorTests {
    /// Runs a script as root of its own network, mounts and processes, and returns its output. `$DOCKER` has the
    /// packaged files.
    private func output(_ script: String) throws -> String {
        let scripts = try ShellCluster()
        let root = #filePath.split(separator: "/").dropLast(4).map { "/" + $0 }.joined()
        let run = try scripts.start(
            #"""
            mkdir work; cd work; cat >script <<'END'
            PATH=$PATH:/usr/sbin DOCKER=\#(root)/docker
            ip link set lo up
            export CONCORD_ENDPOINTS=http://127.0.0.1:7400 CONCORD_CLUSTER_SECRET=$(printf %064d 0)
            serve() { name=$1; shift; : >$name.log; concordd serve --name $name --data $name "$@" 2>$name.log & }
            logs() { until grep -qs "$2" $1.log; do ((SECONDS < 60)) || { tail $1.log; exit; }; sleep 0.02; done; }
            ready() { logs $1 '"event":"ready"'; }
            stop() { kill $1; wait $1; }
            on() { echo --listen 127.0.0.1:74${1}0 --peer-listen 127.0.0.1:74${1}1; }
            \#(script)
            END
            exec unshare --user --map-root-user --net --mount --pid --mount-proc --fork --kill-child bash script 2>&1
            """#)
        #expect(run.exitCode(within: 120_000) != nil, "it did not end")
        return try run.output()
    }

    @Test func `a member starts again and again on a disk that another program keeps full`() throws {
        let output = try output(
            """
            mkdir a; mount -t tmpfs -o size=40m none a
            for round in 1 2 3; do
                serve a; logs a '"ready"\\|start_failed'
                concord put /k $round >/dev/null; concord get /k
                cat /dev/zero >>a/filler 2>/dev/null
                stop $!
            done
            """)
        #expect(output == "123")
    }

    @Test func `every port on [::] takes both IPv4 and IPv6, and knows a client's plain address`() throws {
        let output = try output(
            #"""
            serve a --listen [::]:7400 --peer-listen [::]:7401 --advertise-client http://127.0.0.1:7400 \
                --advertise-peer 127.0.0.1:7401 --zookeeper-listen [::]:2181 --consul-listen [::]:8500 \
                --dns-listen [::]:8600 --allow-unauthenticated --audit-log audit
            ready a
            for host in 127.0.0.2 ::1; do
                for port in 7400 7401 2181 8500 8600; do : <>/dev/tcp/$host/$port; done
                exec 3<>/dev/udp/$host/8600
                printf 'id\1\0\0\1\0\0\0\0\0\0\1a\0\0\1\0\1' >&3
                timeout 5 head -c 2 <&3
            done
            concord put /k v >/dev/null; logs a open_to_anyone; stop $!
            grep -o '"address":"[^"]*"' audit
            """#)
        #expect(output == "idid\"address\":\"127.0.0.1\"\n")
    }

    @Test func `the packaged limits suffice for all ports, and mntr reports descriptors`() throws {
        let output = try output(
            #"""
            ulimit -n 1000
            serve a --zookeeper-listen 127.0.0.1:2181 --zookeeper-plain-listen 127.0.0.1:2182 --etcd \
                --consul-listen 127.0.0.1:8500 --dns-listen 127.0.0.1:8600 --probe-allow 127.0.0.1 --tls-mode optional \
                --tls-dir $(concord tls init pki --member a=127.0.0.1 >/dev/null; echo pki/members/a)
            logs a '"ready"\|serve:'
            wanted=$(grep -o '"wanted":[0-9]*' a.log | cut -d: -f2)
            for limit in $(sed -n 's/^LimitNOFILE=//p; s/^ *nofile: //p' $DOCKER/{concord.service,compose.yaml}); do
                ((limit >= wanted && wanted > 40000)) && echo enough
            done
            exec 3<>/dev/tcp/127.0.0.1/2182; printf mntr >&3
            grep -cE 'max_file_descriptor_count.1000$|open_file_descriptor_count.[1-9][0-9]$' <&3
            """#)
        #expect(output == "enough\nenough\n2\n")
    }

    @Test func `a joiner's mistakes are refused with their remedy, and change nothing`() throws {
        let output = try output(
            #"""
            serve a --cluster a=127.0.0.1:7401,b=127.0.0.1:7411; serve b $(on 1) --cluster a=127.0.0.1:7401,b=127.0.0.1:7411
            ready a
            mkdir twin; cd twin; serve a $(on 2) --join $CONCORD_ENDPOINTS; logs a 'name a belongs.*member remove'; cd ..
            serve d $(on 3) --cluster a=127.0.0.1:7401,b=127.0.0.1:7411,d=127.0.0.1:7431
            wait $!; echo $? $(grep -c 'with --join .* in place of --cluster' d.log) $(grep -c 'member remove' d.log)
            concord member list | wc -l

            mount -t tmpfs none /run; ip netns add far; ip link add near type veth peer name far netns far
            ip address add 10.1.0.1/24 dev near; ip link set near up
            ip -n far address add 10.1.0.2/24 dev far; ip -n far link set far up; ip -n far link set lo up
            serve e --listen 10.1.0.1:7400 --peer-listen 10.1.0.1:7401 --allow-unauthenticated; ready e
            joiner="ip netns exec far concordd serve --name f --data f --join http://10.1.0.1:7400"
            $joiner 2>f.log; echo $? $(grep -c 'join_refused.*--peer-listen' f.log)
            $joiner --peer-listen 10.1.0.2:7401 --advertise-peer 10.1.0.2:7409 2>f.log &
            logs f join_asked; stop $!
            $joiner --peer-listen 10.1.0.2:7401 2>f.log &
            logs f 'at 10.1.0.2:7409, and it is now at 10.1.0.2:7401.*member cancel'; echo told
            """#)
        #expect(output == "78 1 0\n3\n78 1\ntold\n")
    }

    @Test func `the example configuration is closed, and a restore leads back to it`() throws {
        let output = try output(
            #"""
            for last in 1 2; do ip address add 10.0.0.$last/32 dev lo; done
            concord tls init pki --member a=10.0.0.1,b=10.0.0.2 >/dev/null
            export CONCORD_ENDPOINTS=https://10.0.0.1:7400 CONCORD_CA_FILE=pki/ca.crt
            grep -v ^CONCORD_CLUSTER= $DOCKER/concord.env.example >env
            serve a --config env --tls-dir pki/members/a; ready a
            concord put /k v 2>&1 | grep -c unauthenticated
            concord token init --socket a/admin.sock --out admin.token >/dev/null 2>&1
            export CONCORD_TOKEN_FILE=admin.token
            concord status | grep -c '^access: open'
            concord role set anonymous --allow kv:write:/public/ >/dev/null; concord status | grep -c '^access: open'
            concord token create report --role anonymous --ttl 30d >/dev/null 2>&1
            concord snapshot save backup >/dev/null; stop $!

            concordd restore --drill --from backup --data new --name a --peer-listen 10.0.0.1:7401 >said
            grep -c unauthenticated said; grep '^  ' said
            printf %s $CONCORD_CLUSTER_SECRET >FILE; cp admin.token TOKEN
            $(sed -n 's/^Start it with: //p' said | sed 's| DIR| pki/members/a|') 2>new.log & ready new
            join=$(sed -n 's/^Then let .*addresses: //p' said | sed 's| DIR| pki/members/b|; s|NAME|b|')
            join+=' --listen 10.0.0.2:7400 --peer-listen 10.0.0.2:7401'
            $join 2>b.log & logs b '"joined"'; stop $!
            rm TOKEN
            ${join/EMPTY/other} 2>/dev/null; echo $?
            $join 2>again.log & ready again; grep -c join_token_ignored again.log
            """#)
        #expect(output == "1\n0\n1\n0\n  report, for 30d\n2\n1\n")
    }

    @Test func `a tilde and another user's files are named by --check and by the start`() throws {
        let output = try output(
            #"""
            CONCORD_DATA='~/concord' concordd serve --check 2>said; echo $? $(grep -c 'only a shell expands' said)
            concordd serve --audit-log='$HOME/audit' --check 2>said; echo $? $(grep -c 'only a shell expands' said)
            serve a; ready a; stop $!
            # Without its capabilities, root is refused a file as any other user is.
            chmod 0 a/member
            for flag in --check ''; do
                setpriv --bounding-set=-all --inh-caps=-all concordd serve --data a $flag 2>said
                echo $? $(grep -c 'may not read and write a/member.*chown' said)
            done
            """#)
        #expect(output == "2 1\n2 1\n78 1\n78 1\n")
    }

    @Test func `the backups of a cluster outlive its empty successor, and bring a subtree back`() throws {
        let output = try output(
            #"""
            export CONCORD_BACKUP_DIRECTORY=backups CONCORD_BACKUP_KEEP=2 CONCORD_BACKUP_COPY=true
            # A backup's name has whole seconds, so each is dated back to let the next follow at once.
            night() { bash $DOCKER/backup >/dev/null 2>said; echo $? $(grep -c 'of other clusters' said)
                made=(backups/concord-2*)
                mv backups/concord-2*Z-$(concord snapshot inspect --cluster-id $made).snapshot \
                    backups/concord-1$1Z.snapshot; }
            serve a; ready a; concord put /a/b good -p >/dev/null; concord put /a/t v --ttl 1h >/dev/null
            for number in 1 2 3; do night $number; done
            stop $!; rm -r a; serve a; ready a
            for number in 4 5 6; do night $number; done
            echo $(ls backups | tr -dc '0-9\n')
            concord undo /a --from backups/concord-13Z.snapshot --yes >/dev/null 2>&1
            concord get /a/b; concord ls -l /a | grep -c ttl:1h
            """#)
        #expect(output == "0 0\n0 0\n0 0\n1 1\n0 1\n0 1\n12 13 15 16\ngood1\n")
    }

    @Test func `undo finds a missing right before it writes, and a value beyond a transaction comes back`() throws {
        let output = try output(
            #"""
            serve a --admin-socket socket; ready a
            head -c 710000 /dev/zero >large; concord put /a/x/large @large -p >/dev/null; concord put /a/y v >/dev/null
            concord rm -r /a/x >/dev/null 2>&1; concord rm /a/y >/dev/null
            concord token init --socket socket --out admin >/dev/null; export CONCORD_TOKEN_FILE=admin
            concord role set half --allow kv:read:/a/,kv:write:/a/x/ >/dev/null
            concord token create half --role half --out half >/dev/null
            concord undo /a --to 2 --yes --token-file half 2>&1 | grep -c 'right kv:write:/a/y/'; concord ls /a
            concord undo /a/x --to 2 --yes --token-file half >/dev/null 2>&1; concord get /a/x/large | cmp large && echo same
            """#)
        #expect(output == "1\nsame\n")
    }

    @Test func `undo brings back a directory that is too large to list in the past`() throws {
        let output = try output(
            #"""
            serve a; ready a; concord put /a/kept v -p >/dev/null
            for batch in $(seq 10 29); do
                steps=$(printf '{"op":"put","path":"/a/%s","value":"v"},' $(seq ${batch}000 ${batch}999))
                echo "{\"then\":[${steps%,}]}" | concord txn - >/dev/null
            done
            concord rm -r /a >/dev/null 2>said
            concord ls /a --at 21 2>&1 | grep -c limit_exceeded
            $(sed 's/.*back: //' said) --yes 2>/dev/null | grep 'back to'
            concord ls /a | wc -l
            """#)
        #expect(output == "1\n/a back to revision 21: create 20002, update 0, delete 0\n20001\n")
    }
}
