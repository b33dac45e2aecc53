#!/bin/sh
# Reloads the systemd units. It starts nothing: each component must be configured first, and after an upgrade the
# components must be restarted one at a time.
set -e
[ ! -d /run/systemd/system ] || systemctl daemon-reload
