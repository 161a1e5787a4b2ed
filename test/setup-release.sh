#!/bin/sh
# Installs the programs with which test/packages examines a release: lintian, rpm, and an emulator
# for the other architecture. Without root, or Debian or Ubuntu, the tests that lack one are skipped.
set -eu
. "$(dirname "$0")/setup-common.sh"

[ "$(id -u)" != 0 ] || finish_dpkg
missing=
for need in lintian=lintian rpm=rpm qemu-aarch64=qemu-user; do
	command -v "${need%%=*}" >/dev/null || missing="$missing ${need#*=}"
done
[ -n "$missing" ] || exit 0
if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
	apt_install $missing
else
	echo "setup: some tests of the release are skipped, because these are missing:$missing"
fi
