"""Measures Concord and etcd 3.5 under the load of Kubernetes' API servers, with TLS and access control.

Words: [--objects N] [--seconds N] [--rounds N] [--only concord|etcd]; --help lists all.
"""
import drivers

install = drivers.install


def main(*words: str) -> bool:
    return drivers.drive("kube-load", *words)
