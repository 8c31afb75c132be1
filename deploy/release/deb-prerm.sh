#!/bin/sh
# A clean stop restores Pulsar's own load shedding.
set -e
if [ "$1" = remove ] && [ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ]; then
  systemctl disable --now ballast.service ballast-watchdog.timer
fi
