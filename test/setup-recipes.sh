#!/bin/sh
# Gets Redis and Patroni for test/recipes. test/setup.sh gets BIRD, etcd and PostgreSQL.
set -eu
. "$(dirname "$0")/setup-common.sh"

# The package redis-server adds only a service, and another name for this program of redis-tools.
if ! command -v redis-check-rdb >/dev/null; then
	need_root Redis
	apt_install redis-tools
fi
exec "$(dirname "$0")/setup-patroni.sh"
