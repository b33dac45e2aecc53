# One machine of a group on three hosts: `holdfast serve` in one container. On each host, write the same .env beside
# this file, and run `docker compose up --detach` here. See docs/containers.md#three-hosts.
#
#   HOLDFAST_PEERS=10.0.0.1,10.0.0.2,10.0.0.3
#   HOLDFAST_PASSWORD='a-long-random-password'
#   HOLDFAST_FLOATING_ADDRESS=10.0.0.100
#
# Valid for `docker compose` and for docker-compose 1.29.

services:
  holdfast:
    image: ${HOLDFAST_IMAGE:-holdfast}
    pull_policy: never
    build:
      context: ../../..
      args:
        BUILDER: ${HOLDFAST_BUILDER:-golang:1.26}
        COMMIT: ${HOLDFAST_COMMIT:-}
    restart: unless-stopped
    # The node saves its data when it stops.
    stop_grace_period: 30m
    command: >-
      serve --peers "${HOLDFAST_PEERS:?list the addresses of the three hosts in the file .env}"
      --floating-address "${HOLDFAST_FLOATING_ADDRESS:-}" --backup-url "${HOLDFAST_BACKUP_URL:-}"
      --password-optional ${HOLDFAST_PASSWORD_OPTIONAL:-no} ${HOLDFAST_FLAGS:-}
    environment:
      HOLDFAST_PASSWORD: ${HOLDFAST_PASSWORD:-}
      HOLDFAST_PASSWORD_FILE: ${HOLDFAST_PASSWORD_FILE:-}
      HOLDFAST_ACL_USERS: ${HOLDFAST_ACL_USERS:-}
      AWS_ACCESS_KEY_ID: ${HOLDFAST_AWS_ACCESS_KEY_ID:-}
      AWS_SECRET_ACCESS_KEY: ${HOLDFAST_AWS_SECRET_ACCESS_KEY:-}
      TMPDIR: /var/lib/holdfast
    # The components use the host's address, and the floating address moves to the host's interface.
    network_mode: host
    # Only the floating address needs the capabilities, and serve withholds them from the node, the sentinel and the
    # proxy. Docker grants them only to root, who has no other privilege here.
    user: "0:0"
    cap_drop: [ALL]
    cap_add: [NET_ADMIN, NET_RAW]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    working_dir: /var/lib/holdfast
    volumes: ["holdfast:/var/lib/holdfast"]
    healthcheck:
      test: [CMD, /holdfast, health]
      interval: 1m
      timeout: 5s
      retries: 2
      start_period: 20s

volumes:
  holdfast:
