#!/bin/sh
# Installs Percona Toolkit, beside whose pt-table-checksum make bench times db verify, and mydumper.
# The tests of running work start both.
set -eu
. "$(dirname "$0")/setup-common.sh"

! { command -v pt-table-checksum && command -v mydumper; } >/dev/null || exit 0
need_root "pt-table-checksum and mydumper"
apt_install percona-toolkit mydumper
