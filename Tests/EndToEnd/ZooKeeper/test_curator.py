"""Runs Apache Curator's recipes on a Concord cluster of three, whose leader is killed and restarted several times.

Five clients contend for an InterProcessMutex that guards a counter, wait in a LeaderLatch, and follow a changing
subtree with a CuratorCache. No session may be lost. The checks are in Recipes.java.
"""
import subprocess
from pathlib import Path

from launcher import Process, check, until
from packages import needs
from servers import JARS, SMALL_JVM, start_ensemble

LIBRARIES = ["curator-client", "curator-framework", "curator-recipes", "guava", "zookeeper", "slf4j-simple"]


def install():
    needs("default-jdk-headless", "libcurator-recipes-java")


def main(original=False, kills=6):
    ensemble = start_ensemble(original)
    words = ["java", *SMALL_JVM, "-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
    words += ["-cp", ":".join(f"{JARS}/{name}.jar" for name in LIBRARIES)]
    words += [Path(__file__).resolve().with_name("Recipes.java"), ensemble.hosts]
    program = Process("recipes", words, stdin=subprocess.PIPE)

    def progress():
        check(program.poll() is None, "the program failed")
        return program.out.count("progress")

    def advance():
        goal = progress() + 2
        until(lambda: progress() >= goal, "the mutex to change hands", 60)

    advance()
    for _ in range(kills):
        leader = ensemble.kill_leader()
        advance()
        ensemble.start(leader)
        advance()
    program.stdin.close()
    check(program.wait(120) == 0, "the program failed")
    print(f"killed the leader {kills} times;", program.out.splitlines()[-1])
