#!/bin/sh
# A removal passes "remove" (dpkg) or 0 (rpm). An upgrade also runs this script, and must not stop the services.
set -e
case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl stop keyraft.service keyraft-gateway.service || true
	fi
	if command -v systemctl >/dev/null; then
		systemctl --no-reload disable keyraft.service keyraft-gateway.service || true
	fi
	;;
esac
