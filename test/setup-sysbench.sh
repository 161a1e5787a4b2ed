#!/bin/sh
# Installs sysbench, which loads MariaDB and MySQL in make bench.
set -eu
. "$(dirname "$0")/setup-common.sh"

! command -v sysbench >/dev/null || exit 0
need_root sysbench
apt_install sysbench
