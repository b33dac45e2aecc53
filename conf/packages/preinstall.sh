#!/bin/sh
# Creates the holdfast user. It owns files in the package, so it must exist before they are unpacked.
set -e
getent group holdfast >/dev/null || groupadd --system holdfast
getent passwd holdfast >/dev/null ||
  useradd --system --gid holdfast --home-dir /var/lib/holdfast --no-create-home --shell /usr/sbin/nologin holdfast
