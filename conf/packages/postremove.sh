#!/bin/sh
# Lists what remains after the package is purged (dpkg) or uninstalled (rpm). dpkg passes the action as $1, and rpm the
# number of remaining versions.
set -e
[ ! -d /run/systemd/system ] || systemctl daemon-reload
case $1 in purge | 0) ;; *) exit 0 ;; esac
for dir in /var/lib/holdfast /var/log/holdfast; do
  [ -z "$(ls -A $dir 2>/dev/null)" ] || echo "holdfast: $dir remains. To delete it: rm -r $dir"
done
echo "holdfast: the user holdfast remains. To delete it: userdel holdfast"
