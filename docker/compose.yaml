# A three-member Concord cluster on one machine, with one container and one volume per member.
#
#   openssl rand -hex 32 >docker/cluster.secret
#   CONCORD_COMMIT=$(git rev-parse --short HEAD) docker compose -f docker/compose.yaml up -d --build
#   docker compose -f docker/compose.yaml exec a concord status
#   curl -X PUT -d world 127.0.0.1:7400/v1/kv/hello; curl 127.0.0.1:7420/v1/kv/hello
#
# Once the cluster is up, copy its id from 'concord status' into docker/.env as CONCORD_CLUSTER_ID=…. A member that
# loses its volume then refuses to start, instead of forming a second cluster.
#
# The members run as user 7400, which must be able to read the secret. On a shared machine, restrict the file to that
# user (chown 7400, chmod 400). This setup survives the loss of a container, but not of the machine.
name: concord

x-member: &member
  image: ${CONCORD_IMAGE:-concord}
  build:
    context: ..
    dockerfile: docker/Dockerfile
    args:
      COMMIT: ${CONCORD_COMMIT:-}
  # This also restarts members after a reboot. A member that was removed from the cluster exits with code 69 on every
  # start, so delete its container.
  restart: unless-stopped
  # A graceful shutdown takes less than five seconds.
  stop_grace_period: 10s
  secrets: [cluster]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Enough for 10,000 clients on each port, 4,096 probes and the member's own files. A member uses about ten threads.
  ulimits:
    nofile: 65536
    nproc: 1024
  logging:
    driver: json-file
    options:
      max-size: 10m
  healthcheck:
    test: ["CMD", "concord-health", "/readyz"]
    interval: 5s
    timeout: 3s
    retries: 3
    # The cluster forms only once all three members are running.
    start_period: 30s

x-environment: &environment
  # To restore the cluster or replace a member, set CONCORD_JOIN and an empty CONCORD_CLUSTER in docker/.env.
  CONCORD_CLUSTER: ${CONCORD_CLUSTER-a=a:7401,b=b:7401,c=c:7401}
  CONCORD_JOIN: ${CONCORD_JOIN:-}
  CONCORD_CLUSTER_ID: ${CONCORD_CLUSTER_ID:-}
  CONCORD_CLUSTER_SECRET_FILE: /run/secrets/cluster
  # The client port is reachable from other containers on this network and, as published below, from the host. It has
  # neither TLS nor tokens.
  CONCORD_LISTEN: 0.0.0.0:7400
  CONCORD_ALLOW_UNAUTHENTICATED: "true"
  # The peer port is not published, because only members connect to it.
  CONCORD_PEER_LISTEN: 0.0.0.0:7401
  # The networks that health checks may probe. Set it in docker/.env.
  CONCORD_PROBE_ALLOW: ${CONCORD_PROBE_ALLOW:-}
  # Inside a container, 'concord' talks to the local member, so it does not depend on the others' DNS names.
  CONCORD_ENDPOINTS: http://127.0.0.1:7400

services:
  a:
    <<: *member
    environment:
      <<: *environment
      CONCORD_NAME: a
      CONCORD_ADVERTISE_CLIENT: http://a:7400
      CONCORD_ADVERTISE_PEER: a:7401
    ports: ["127.0.0.1:${CONCORD_PORT_A:-7400}:7400"]
    volumes: ["a:/var/lib/concord"]
  b:
    <<: *member
    environment:
      <<: *environment
      CONCORD_NAME: b
      CONCORD_ADVERTISE_CLIENT: http://b:7400
      CONCORD_ADVERTISE_PEER: b:7401
    ports: ["127.0.0.1:${CONCORD_PORT_B:-7410}:7400"]
    volumes: ["b:/var/lib/concord"]
  c:
    <<: *member
    environment:
      <<: *environment
      CONCORD_NAME: c
      CONCORD_ADVERTISE_CLIENT: http://c:7400
      CONCORD_ADVERTISE_PEER: c:7401
    ports: ["127.0.0.1:${CONCORD_PORT_C:-7420}:7400"]
    volumes: ["c:/var/lib/concord"]

volumes:
  a:
  b:
  c:

secrets:
  cluster:
    file: ${CONCORD_SECRET:-./cluster.secret}
