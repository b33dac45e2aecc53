#!/bin/sh
# Stops the services before removal, but not before an upgrade. dpkg passes the action as $1, and rpm the number of
# remaining versions.
set -e
units="holdfast holdfast-proxy holdfast-sentinel holdfast-node"
case $1 in remove | 0) ;; *) exit 0 ;; esac
[ ! -d /run/systemd/system ] || systemctl stop $units
! command -v systemctl >/dev/null || systemctl --no-reload disable $units
