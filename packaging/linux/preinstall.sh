#!/bin/sh
# The gateway has a user of its own, so that it cannot read a node's keys.
set -e
for name in keyraft keyraft-gateway; do
	getent group "$name" >/dev/null || groupadd --system "$name"
	getent passwd "$name" >/dev/null ||
		useradd --system --gid "$name" --home-dir "/var/lib/$name" --no-create-home --shell /usr/sbin/nologin "$name"
done
