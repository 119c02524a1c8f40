"""Every route of every protocol's table is either among the reads that the other parts run, or listed as no read."""
from launcher import equal
from reads import reads
from state import State
from tables import NO_READS, routes


def main() -> None:
    run = {read.route for read in reads(State(1))}
    equal(sorted(routes() - run - NO_READS), [], "the routes that are neither in reads.py nor in NO_READS")
    equal(sorted((run | NO_READS) - routes()), [], "the routes that no table has")
