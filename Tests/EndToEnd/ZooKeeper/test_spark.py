"""Runs a standalone Apache Spark cluster whose two masters use a Concord cluster of three as their ZooKeeper.

While a job runs, the active master and Concord's leader are killed. The standby must recover the worker and the
application, the job must finish with the right result, and a new job must be accepted.
"""
import os
import time
from pathlib import Path

from launcher import LOOPBACK, Process, check, free_port, until
from packages import virtual_environment
from servers import SMALL_JVM, http_get, start_ensemble

REQUIREMENTS = ["pyspark==4.0.1", "py4j==0.10.9.9"]
COUNT = 100_000
# The tasks wait for the file `proceed`, so the job is still running however long the failover takes.
JOB = """
import pathlib, sys, time
from pyspark import SparkContext

directory, count = pathlib.Path(sys.argv[1]), int(sys.argv[2])

def squares(numbers):
    (directory / "started").touch()
    while not (directory / "proceed").exists():
        time.sleep(0.1)
    return ((number % 7, number * number) for number in numbers)

with SparkContext() as context:
    sums = context.parallelize(range(count), 4).mapPartitions(squares).reduceByKey(lambda a, b: a + b).collect()
    print("result", sorted(sums))
"""


def install():
    return virtual_environment("spark", *REQUIREMENTS)


class Spark:
    def __init__(self, ensemble):
        installation = install()
        self.home = next(installation.glob("lib/*/site-packages/pyspark"))
        self.environment = {name: value for name, value in os.environ.items() if "SPARK" not in name} | dict(
            SPARK_HOME=str(self.home), SPARK_CONF_DIR=str(Path.cwd()), SPARK_SCALA_VERSION="2.13",
            SPARK_LOCAL_IP=LOOPBACK, SPARK_LOCAL_HOSTNAME=LOOPBACK, SPARK_LOCAL_DIRS=str(Path.cwd()),
            SPARK_DAEMON_MEMORY="256m", PYSPARK_PYTHON=str(installation / "bin/python"),
            JAVA_TOOL_OPTIONS=" ".join([*SMALL_JVM, f"-Djava.io.tmpdir={Path.cwd()}"]),
        )
        settings = {
            "deploy.recoveryMode": "ZOOKEEPER", "deploy.zookeeper.url": ensemble.hosts, "master.rest.enabled": "false",
            "driver.memory": "512m", "executor.memory": "512m", "ui.enabled": "false",
        }
        lines = [f"spark.{name} {value}\n" for name, value in settings.items()]
        Path("spark-defaults.conf").write_text("".join(lines))
        Path("job.py").write_text(JOB)
        self.ports, self.status_ports = ([free_port(), free_port()] for _ in range(2))
        self.url = "spark://" + ",".join(f"{LOOPBACK}:{port}" for port in self.ports)

    def start(self, name, program, *words):
        return Process(name, ["bash", self.home / "bin" / program, *words], env=self.environment)

    def start_daemon(self, name, main_class, port, status_port, *words):
        flags = ["--host", LOOPBACK, "--port", port, "--webui-port", status_port]
        return self.start(name, "spark-class", f"org.apache.spark.deploy.{main_class}", *flags, *words)

    def start_master(self, index):
        return self.start_daemon(f"master-{index}", "master.Master", self.ports[index], self.status_ports[index])

    def start_worker(self):
        flags = ["--cores", 1, "--memory", "1g", "--work-dir", Path.cwd() / "worker", self.url]
        self.start_daemon("worker", "worker.Worker", free_port(), free_port(), *flags)

    def status(self, index):
        return http_get(f"http://{LOOPBACK}:{self.status_ports[index]}/json/") or {}

    def wait_for_master(self, index, state):
        until(lambda: self.status(index).get("status") == state, f"master {index} to be {state}", 180)

    def submit(self, name):
        return self.start(name, "spark-submit", "--master", self.url, "job.py", Path.cwd(), COUNT)

    def check_result(self, name, job):
        check(job.wait(180) == 0, f"{name} exited with {job.returncode}")
        sums = [(rest, sum(number * number for number in range(rest, COUNT, 7))) for rest in range(7)]
        check(f"result {sums}" in job.out, f"{name} has the wrong result")


def show_nodes(ensemble, candidates, application):
    paths = [node["path"] for node in ensemble.read("/spark?children&recursive")["nodes"]]
    print("GET /v1/kv/spark?children&recursive", *paths, sep="\n  ")
    check(sum(path.startswith("/spark/leader_election/") for path in paths) == candidates, "wrong candidates")
    check(f"/spark/master_status/app_{application}" in paths, "the application is not stored")
    check(any(path.startswith("/spark/master_status/worker_") for path in paths), "the worker is not stored")


def main(original=False):
    ensemble = start_ensemble(original)
    spark = Spark(ensemble)
    active = spark.start_master(0)
    spark.wait_for_master(0, "ALIVE")
    spark.start_master(1)
    spark.start_worker()
    spark.wait_for_master(1, "STANDBY")
    job = spark.submit("first-job")
    until(Path("started").exists, "the first task", 180)
    application = spark.status(0)["activeapps"][0]["id"]
    if not original:
        show_nodes(ensemble, 2, application)

    check(spark.status(1)["status"] == "STANDBY", "both masters are active")
    active.kill()
    leader, began = ensemble.kill_leader(), time.monotonic()
    spark.wait_for_master(1, "ALIVE")
    print(f"killed the active master and {leader.name}; the standby took over after {time.monotonic() - began:.0f} s")
    status = spark.status(1)
    check([worker["state"] for worker in status["workers"]] == ["ALIVE"], f"the worker was not recovered: {status}")
    applications = [(each["id"], each["state"]) for each in status["activeapps"]]
    check(applications == [(application, "RUNNING")], f"the application was not recovered: {status}")
    if not original:
        show_nodes(ensemble, 1, application)

    Path("proceed").touch()
    spark.check_result("first-job", job)
    spark.check_result("second-job", spark.submit("second-job"))
    print("the running job and a new one finished with the right result")
