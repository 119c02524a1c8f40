import Testing

/// Tests which address `concord service register` advertises without `--address`.
@Suite(.serialized) struct RegisterAddressTests {
    /// Sets up a network namespace in which the shell function `from` selects the source address for the member.
    /// A PID namespace needs its own /proc, because libdispatch traps if it cannot find its threads there.
    private let network = #"""
        exec unshare --user --map-root-user --net --pid --mount-proc --fork --kill-child sh -c '
        PATH=$PATH:/usr/sbin
        ip link set lo up
        for last in 1 2 9; do ip address add 10.1.0.$last/32 dev lo; done
        from() { ip route replace local 10.1.0.9 dev lo src "$1" table local; }
        listed() { concord service list web | grep -c "$1:8080"; }
        from 10.1.0.1
        export CONCORD_ENDPOINTS=http://10.1.0.9:7400
        serve="env CONCORD_CLUSTER_SECRET=$(printf %064d 0) concordd serve --allow-unauthenticated"
        $serve --data member --listen 10.1.0.9:7400 --peer-listen 10.1.0.9:7401 2>member.log & member=$!
        until concord service list; do sleep 0.1; done >/dev/null 2>&1
        # Any program that listens on all interfaces can act as the service.
        concord service register web --port 8080 -- $serve --data service --listen 0.0.0.0:8080 \
            --advertise-client http://127.0.0.1:8080 --peer-listen 127.0.0.1:8081 2>service.log & register=$!
        """#

    @Test func `the advertised address follows the route to the cluster when the network changes`() throws {
        let scripts = try ShellCluster()
        let run = try scripts.start(
            network + """

                until [ "$(listed 10.1.0.1)" = 1 ]; do sleep 0.1; done
                from 10.1.0.2
                until [ "$(listed 10.1.0.2)" = 1 ]; do sleep 0.1; done
                listed 10.1.0.1'
                """)
        #expect(run.exitCode(within: 40_000) == 1, "grep finds no old address")
        #expect(try run.output() == "0\n")
    }

    /// Pausing the member delays deregistration, so the network may be down again by the time it finishes.
    @Test func `the command keeps running if the network goes down during an address change`() throws {
        let scripts = try ShellCluster()
        let run = try scripts.start(
            network + """

                until [ "$(listed 10.1.0.1)" = 1 ]; do sleep 0.1; done
                kill -STOP $member
                for turn in 1 2 3 4 5 6 7; do
                    from 10.1.0.2; sleep 1
                    ip route delete local 10.1.0.9 dev lo table local; sleep 1
                done
                from 10.1.0.2
                kill -CONT $member
                until [ "$(listed 10.1.0.2)" = 1 ]; do sleep 0.1; done
                kill -0 $register'
                """)
        #expect(run.exitCode(within: 60_000) == 0)
    }
}
