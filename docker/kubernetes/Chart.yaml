apiVersion: v2
name: concord
description: A coordination service with locks, leases, keys and service discovery
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.28.0-0"
