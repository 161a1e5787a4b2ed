#!/bin/sh
# Installs the programs with which test/packages examines a release: lintian, rpm, and an emulator
# for the other architecture.
set -eu
. "$(dirname "$0")/setup-common.sh"

[ "$(id -u)" != 0 ] || finish_dpkg
missing=
for need in lintian=lintian rpm=rpm qemu-aarch64=qemu-user; do
	command -v "${need%%=*}" >/dev/null || missing="$missing ${need#*=}"
done
[ -n "$missing" ] || exit 0
need_root "the tools that examine a release"
apt_install $missing
