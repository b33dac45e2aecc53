# A whole group on one host: 3 nodes, 3 sentinels and 2 proxies.
#
#   docker compose up
#
# Containers connect to holdfast:6380, and this host to 127.0.0.1:6380 or 6381. The status page is
# at http://127.0.0.1:9121/. docs/containers.md explains the variables, which belong in the file .env.
#
# Valid for `docker compose` and for docker-compose 1.29.

# Components, health checks and tools all read the password from the environment.
x-password: &password
  HOLDFAST_PASSWORD: ${HOLDFAST_PASSWORD:-}
  HOLDFAST_PASSWORD_FILE: ${HOLDFAST_PASSWORD_FILE:-}

x-component: &component
  image: ${HOLDFAST_IMAGE:-holdfast}
  pull_policy: never
  restart: unless-stopped
  environment: *password

# Checks are rare, because each starts a process in the container. Docker 25 and later check every 5 s until one passes.
x-health: &health
  interval: 1m
  timeout: 5s
  retries: 2
  start_period: 20s

x-node: &node
  <<: *component
  # A node saves its data when it stops.
  stop_grace_period: 30m
  entrypoint: >-
    /holdfast node --bind * --protected-mode no --admin 0.0.0.0:9131 --dir /data
    --appendonly ${HOLDFAST_APPENDONLY:-yes} --aof-timestamp-enabled ${HOLDFAST_AOF_TIMESTAMPS:-yes}
    --backup-url "${HOLDFAST_BACKUP_URL:-}"
    --managed yes --replicaof node1 6379
    --password-optional ${HOLDFAST_PASSWORD_OPTIONAL:-no} ${HOLDFAST_FLAGS:-} ${HOLDFAST_NODE_FLAGS:-}
  environment:
    <<: *password
    HOLDFAST_ACL_USERS: ${HOLDFAST_ACL_USERS:-}
    # The prefix keeps the keys of your shell out of the containers.
    AWS_ACCESS_KEY_ID: ${HOLDFAST_AWS_ACCESS_KEY_ID:-}
    AWS_SECRET_ACCESS_KEY: ${HOLDFAST_AWS_SECRET_ACCESS_KEY:-}
  healthcheck:
    <<: *health
    test: [CMD, /holdfast, health, "127.0.0.1:6379"]

# The first master is node1. From then on, the raft log overrides these members and nodes.
x-sentinel: &sentinel
  <<: *component
  entrypoint: >-
    /holdfast sentinel --bind * --protected-mode no --admin 0.0.0.0:9141 --dir /data
    --raft.listen 0.0.0.0:27379 --raft.members "s1=sentinel1:27379 s2=sentinel2:27379 s3=sentinel3:27379"
    --monitor.mymaster.master node1:6379 --monitor.mymaster.replicas "node2:6379 node3:6379"
    --password-optional ${HOLDFAST_PASSWORD_OPTIONAL:-no} ${HOLDFAST_FLAGS:-} ${HOLDFAST_SENTINEL_FLAGS:-}
  # While a node's name does not resolve, a sentinel may dial its last address, which a new subnet makes a foreign one.
  depends_on: [node1, node2, node3]
  healthcheck:
    <<: *health
    test: [CMD, /holdfast, health, "127.0.0.1:26379"]

x-proxy: &proxy
  <<: *component
  entrypoint: >-
    /holdfast proxy --bind * --protected-mode no --admin 0.0.0.0:9121
    --sentinels "sentinel1:26379 sentinel2:26379 sentinel3:26379" --group mymaster
    --consistency ${HOLDFAST_CONSISTENCY:-fresh} --load-balanced yes
    --password-optional ${HOLDFAST_PASSWORD_OPTIONAL:-no} ${HOLDFAST_FLAGS:-} ${HOLDFAST_PROXY_FLAGS:-}
  # Docker resolves this name to the proxies that run.
  networks:
    default:
      aliases: [holdfast]
  # An application that depends on a proxy thus starts the whole group.
  depends_on: [node1, node2, node3, sentinel1, sentinel2, sentinel3]
  healthcheck:
    <<: *health
    # Applications wait for the first check.
    interval: 10s
    test: [CMD, /holdfast, health, "127.0.0.1:6380"]

# A proxy refuses to be published beyond loopback without a password.
x-proxy-environment: &proxy-environment
  <<: *password
  HOLDFAST_PUBLISHED_AT: "${HOLDFAST_ADDRESS:-127.0.0.1:}"

services:
  node1:
    <<: *node
    # The image is built once, here. The others depend on node1, so that docker-compose 1.29 builds it before it needs it.
    build:
      context: ${HOLDFAST_SOURCE:-.}
      target: holdfast
      args:
        BUILDER: ${HOLDFAST_BUILDER:-golang:1.26}
        COMMIT: ${HOLDFAST_COMMIT:-}
    command: [--replica-announce-ip, node1]
    volumes: ["node1:/data", "holdfast-backup:/backup"]
  node2:
    <<: *node
    depends_on: [node1]
    command: [--replica-announce-ip, node2]
    volumes: ["node2:/data", "holdfast-backup:/backup"]
  node3:
    <<: *node
    depends_on: [node1]
    command: [--replica-announce-ip, node3]
    volumes: ["node3:/data", "holdfast-backup:/backup"]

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

  # The status page has no password, so it stays on loopback.
  proxy1:
    <<: *proxy
    environment:
      <<: *proxy-environment
      HOLDFAST_PROXY_NAME: proxy1
    ports:
      - "${HOLDFAST_ADDRESS:-127.0.0.1:}${HOLDFAST_PORT1:-6380}:6380"
      - "127.0.0.1:${HOLDFAST_STATUS_PORT1:-9121}:9121"
  proxy2:
    <<: *proxy
    environment:
      <<: *proxy-environment
      HOLDFAST_PROXY_NAME: proxy2
    ports:
      - "${HOLDFAST_ADDRESS:-127.0.0.1:}${HOLDFAST_PORT2:-6381}:6380"
      - "127.0.0.1:${HOLDFAST_STATUS_PORT2:-9122}:9121"

volumes:
  node1:
  node2:
  node3:
  sentinel1:
  sentinel2:
  sentinel3:
  holdfast-backup:
