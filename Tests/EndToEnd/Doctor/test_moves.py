"""The doctor says why keys take no writes while they move, when their copy has died, and after they have left."""
import json
from pathlib import Path

from advice import command, curing
from launcher import check, run, until, urls
from operated import Cluster, gauge


def main() -> None:
    secure = Cluster()

    def report(name: str, count: int, direction: str, stage: str) -> None:
        body = {"id": name, "run": f"7{count:08x}", "direction": direction, "stage": stage, "prefixes": ["/app/"],
                "peers": ["zk1:2181"]}
        run("curl", "-fsS", "-X", "PUT", "--cacert", "pki/ca.crt", "--oauth2-bearer",
            Path("admin.token").read_text().strip(), "--json", json.dumps(body), f"{urls(secure.members[:1])}/v1/moves")

    def expect(is_held: bool, unfinished: int) -> None:
        write = secure.attempt("put", "/app", "v")
        check((write.returncode != 0) == is_held == ("concord moves list" in write.stderr), f"a write: {write}")
        until(lambda: gauge(secure.members[0], "concord_moves_unfinished") == unfinished, f"{unfinished} unfinished")

    report("a", 1, "in", "copying")
    with curing(secure.findings, "move_under_way", "import-zookeeper", "/app/", "zk1:2181"):
        expect(is_held=True, unfinished=1)
        report("a", 2, "in", "finished")
    expect(is_held=False, unfinished=0)

    report("b", 1, "out", "closed")
    with curing(secure.findings, "move_stalled", "export-zookeeper", "Run the command again", seconds=60) as advice:
        check(secure.attempt("doctor").returncode == 1, "a stalled move is no warning")
        expect(is_held=True, unfinished=1)
        secure.type(*command(advice, "moves end"))
    expect(is_held=False, unfinished=0)

    report("c", 1, "out", "finished")
    with curing(secure.findings, "keys_moved_away", "/app/", "ZooKeeper at zk1:2181") as advice:
        secure.is_well()
        expect(is_held=True, unfinished=0)
        secure.type(*command(advice, "moves end"))
    expect(is_held=False, unfinished=0)
