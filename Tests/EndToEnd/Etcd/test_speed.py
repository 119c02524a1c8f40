"""Measures writes and linearizable reads beside etcd 3.5, with etcd's Go client.

Words: [--seconds N] [--rounds N] [--headline]
"""
import drivers

install = drivers.install


def main(*words: str) -> bool:
    return drivers.drive("bench", *words)
