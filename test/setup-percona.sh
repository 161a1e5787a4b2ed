#!/bin/sh
# Installs Percona Toolkit, beside whose pt-table-checksum make bench times db verify.
set -eu
. "$(dirname "$0")/setup-common.sh"

! command -v pt-table-checksum >/dev/null || exit 0
need_root pt-table-checksum
apt_install percona-toolkit
