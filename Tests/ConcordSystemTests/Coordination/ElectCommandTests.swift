import Testing

/// Tests `concord elect` and `concord semaphore`.
@Suite(.serialized) struct ElectCommandTests {
    let scripts: ShellCluster

    init() throws {
        scripts = try ShellCluster()
    }

    @Test func `a deposed leader's command is stopped, and restarted with a new token after re-election`() throws {
        let run = try scripts.run(
            """
            concord elect /e --show; echo $?
            touch terms
            terms() { until [ $(wc -l <terms) -ge $1 ]; do sleep 0.05; done; }
            concord elect /e --as first --ttl 3s -- sh -c \
                'concord put /k v >/dev/null; echo $$ >pid; echo $CONCORD_FENCING_TOKEN $# >>terms; exec sleep 30' &
            terms 1; old=$(cat pid)
            concord elect /e --show
            concord lease end $(concord lease list | awk '$2 == "3s" { print $1 }') >/dev/null
            terms 2
            kill -0 $old || echo stopped
            sort -cnu terms && cut -d' ' -f2 terms
            kill $!; wait $!; echo $?
            concord elect /e -- sh -c 'exit 7'; echo $?
            concord elect /e --; echo $?
            concord elect /e --show -- true; echo $?
            """)
        #expect(run.output == "1\nfirst\nstopped\n0\n0\n143\n7\n125\n2\n")
    }

    @Test func `a semaphore admits commands up to its limit, and stops one that loses its permit`() throws {
        let run = try scripts.run(
            """
            take='concord semaphore -n 2 --wait 0s /s --'
            $take $take sh -c 'exit 7'; echo $?
            $take $take $take true; echo $?
            for limit in 0 1000 1001; do concord semaphore -n $limit /s -- true; echo $?; done
            concord semaphore -n 1 --ttl 3s /s -- sh -c \
                'concord lease end $(concord lease list | grep 3s | cut -c 1-16) >/dev/null; exec sleep 30'; echo $?
            concord ls /s
            """)
        #expect(run.output == "7\n124\n125\n0\n125\n125\n")
    }
}
