"""Checks that misbehaving etcd clients cost three Concord members bounded memory and no election.

Words: [--seconds N] [--rivals N] [--against-etcd] [FLOOD...]; --help lists the floods.
"""
import drivers

install = drivers.install


def main(*words: str) -> bool:
    return drivers.drive("floods", *words)
