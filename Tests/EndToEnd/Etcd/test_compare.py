"""Sends the same random requests to etcd 3.5 and to three Concord members, and compares replies and watch events.

Words: [--seed N] [--requests N] [--keep-going] [--against-etcd | --self-test]
Drivers/compare/main.go lists what may differ and what is left out.
"""
import drivers

install = drivers.install


def main(*words: str) -> bool:
    return drivers.drive("compare", *words)
