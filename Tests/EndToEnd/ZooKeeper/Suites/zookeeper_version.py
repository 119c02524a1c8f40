"""Writes a copy of ZooKeeper's Version class to DIR, with a build id and date in the form of Apache's releases.

Debian's build reports "3.8.0-${mvngit.commit.id}, built on 2024-12-29 17:54 UTC". go-zookeeper can parse neither part,
and so would fail every test that starts a server, which would leave Concord nothing to be compared with.

Usage: python3 zookeeper_version.py DIR
"""
import re
import sys
import zipfile
from pathlib import Path

CLASS = "org/apache/zookeeper/Version.class"
PLACEHOLDER = b"${mvngit.commit.id}"

with zipfile.ZipFile("/usr/share/java/zookeeper.jar") as jar:
    code = jar.read(CLASS)
# A class file stores the length of each string, so the replacements keep it.
code = code.replace(PLACEHOLDER, b"debian".ljust(len(PLACEHOLDER), b"0"))
code = re.sub(rb"(\d{4})-(\d\d)-(\d\d)(?= \d\d:\d\d UTC)", rb"\2/\3/\1", code)
copy = Path(sys.argv[1], CLASS)
copy.parent.mkdir(parents=True, exist_ok=True)
copy.write_bytes(code)
