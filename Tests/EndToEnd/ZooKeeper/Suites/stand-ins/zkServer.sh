#!/bin/sh
# Stands in for ZooKeeper's `zkServer.sh start-foreground ZOO_CFG`, the only form that go-zookeeper's tests use.
[ "$1" = start-foreground ] || { echo "zkServer.sh: this stand-in knows only start-foreground" >&2 && exit 2; }
exec "$(dirname "$0")/java" "$2"
