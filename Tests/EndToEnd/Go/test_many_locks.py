"""Measures what holding many locks costs a process."""
from test_package import HERE, go, start_cluster


def main():
    start_cluster()
    go(HERE, "run", "./many-locks")
