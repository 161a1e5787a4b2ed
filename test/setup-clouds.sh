#!/bin/sh
# Installs the providers' commands with which test/clouds runs packaging/examples/cloud.sh, as far
# as this release of Debian or Ubuntu has them. The tests of the others are skipped.
set -eu
missing=
for need in aws=awscli hcloud=hcloud-cli openstack=python3-openstackclient; do
	[ -x "/usr/bin/${need%%=*}" ] || missing="$missing ${need#*=}"
done
[ -n "$missing" ] && [ "$(id -u)" = 0 ] || exit 0
echo "setup: installing from this system's package sources:$missing"
apt-get -qq update || echo "setup: the package lists could not be updated" >&2
for package in $missing; do
	DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends "$package" >/dev/null ||
		echo "setup: $package is not available, so its test is skipped" >&2
done
