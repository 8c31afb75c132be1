#!/bin/sh
# An upgrade restarts a running service. A new installation does not start it: it needs the cluster's address first.
set -e
if [ "$1" = configure ] && [ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  systemctl try-restart ballast.service
fi
