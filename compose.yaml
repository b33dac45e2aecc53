# A whole group: 3 nodes, 3 sentinels, and 2 proxies at ports 6380 and 6381.
#
#   docker compose up --build --detach
#   redis-cli -p 6380 set abc hahahahah
#   docker compose kill node1           # the endpoint stays up
#
# All of them run on one machine. To survive the loss of a machine, give each
# of three machines a node, a sentinel and a proxy.
#
# More replicas: add `--scale more-nodes=2`. A node that is recreated on its volume
# keeps its identity; the named ones cannot be scaled, since a volume has one node.
#
# The endpoints are published only at 127.0.0.1. To serve other hosts, set both an
# address and a password. Set variables in the environment, or in the file .env:
#
#   HOLDFAST_ADDRESS=0.0.0.0:      publish them at this address (with the colon)
#   HOLDFAST_PASSWORD=…            protects every port: endpoints, nodes, sentinels, raft
#   HOLDFAST_PORT1, HOLDFAST_PORT2 other ports
#   HOLDFAST_COMMIT                the commit that `holdfast version` reports
#   HOLDFAST_BUILDER               the image to build with, instead of golang:1.26
#
# A read at one endpoint sees the writes at the other, unless HOLDFAST_CONSISTENCY=session.
#
# The nodes write the append-only file; with HOLDFAST_APPENDONLY=no only snapshots.
# It has timestamps for `holdfast backup restore`, unless HOLDFAST_AOF_TIMESTAMPS=no.
#
# For a continuous backup, add --backup-url and an s3:// URL to the entrypoint of
# x-node, and AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the environment.
#
# Valid for `docker compose` and for docker-compose 1.29.

x-component: &component
  image: ${HOLDFAST_IMAGE:-holdfast}
  restart: unless-stopped
  # The components and their health checks read the password from the environment.
  environment:
    HOLDFAST_PASSWORD: ${HOLDFAST_PASSWORD:-}

x-health: &health
  interval: 2s
  timeout: 2s
  retries: 5
  start_period: 20s

x-node: &node
  <<: *component
  # A node saves its data when it stops.
  stop_grace_period: 30m
  entrypoint:
    - /holdfast
    - node
    - --bind
    - "*"
    - --protected-mode
    - "no"
    - --dir
    - /data
    - --appendonly
    - ${HOLDFAST_APPENDONLY:-yes}
    - --aof-timestamp-enabled
    - ${HOLDFAST_AOF_TIMESTAMPS:-yes}
    - --managed
    - "yes"
    - --replicaof
    - node1 6379
  healthcheck:
    <<: *health
    test: [CMD, /holdfast, health, "127.0.0.1:6379"]

# The members and the group must be the same on every sentinel. Epoch 1 goes to
# node1; from then on the raft state overrides this file.
x-sentinel: &sentinel
  <<: *component
  entrypoint:
    - /holdfast
    - sentinel
    - --bind
    - "*"
    - --protected-mode
    - "no"
    - --dir
    - /data
    - --raft.listen
    - 0.0.0.0:27379
    - --raft.members
    - s1=sentinel1:27379 s2=sentinel2:27379 s3=sentinel3:27379
    - --monitor.mymaster.master
    - node1:6379
    - --monitor.mymaster.replicas
    - node2:6379 node3:6379
  healthcheck:
    <<: *health
    test: [CMD, /holdfast, health, "127.0.0.1:26379"]

x-proxy: &proxy
  <<: *component
  entrypoint:
    - /holdfast
    - proxy
    - --bind
    - "*"
    - --protected-mode
    - "no"
    - --sentinels
    - sentinel1:26379 sentinel2:26379 sentinel3:26379
    - --group
    - mymaster
    - --consistency
    - ${HOLDFAST_CONSISTENCY:-fresh}
  healthcheck:
    <<: *health
    test: [CMD, /holdfast, health, "127.0.0.1:6380"]

services:
  node1:
    <<: *node
    # The image is built once, here, and used by all.
    build:
      context: .
      args:
        BUILDER: ${HOLDFAST_BUILDER:-golang:1.26}
        COMMIT: ${HOLDFAST_COMMIT:-}
    command: [--replica-announce-ip, node1]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    command: [--replica-announce-ip, node2]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    command: [--replica-announce-ip, node3]
    volumes: ["node3:/data"]

  # Each has an anonymous volume, and is identified by its container's address.
  more-nodes:
    <<: *node
    scale: 0
    volumes: [/data]

  sentinel1:
    <<: *sentinel
    command: [--raft.id, s1, --announce-ip, sentinel1]
    volumes: ["sentinel1:/data"]
  sentinel2:
    <<: *sentinel
    command: [--raft.id, s2, --announce-ip, sentinel2]
    volumes: ["sentinel2:/data"]
  sentinel3:
    <<: *sentinel
    command: [--raft.id, s3, --announce-ip, sentinel3]
    volumes: ["sentinel3:/data"]

  # Each proxy also serves /metrics and /healthz inside the network, at 9121.
  proxy1:
    <<: *proxy
    command: [--admin, "0.0.0.0:9121"]
    ports: ["${HOLDFAST_ADDRESS:-127.0.0.1:}${HOLDFAST_PORT1:-6380}:6380"]
  proxy2:
    <<: *proxy
    command: [--admin, "0.0.0.0:9121"]
    ports: ["${HOLDFAST_ADDRESS:-127.0.0.1:}${HOLDFAST_PORT2:-6381}:6380"]

volumes:
  node1:
  node2:
  node3:
  sentinel1:
  sentinel2:
  sentinel3:
