#!/bin/sh
# Installs the providers' commands with which test/clouds runs packaging/examples/cloud.sh, as far
# as this release of Debian or Ubuntu has them. The tests of the others are skipped.
set -eu
. "$(dirname "$0")/setup-common.sh"

[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || exit 0
finish_dpkg
missing=
for need in bin/aws=awscli bin/hcloud=hcloud-cli bin/openstack=python3-openstackclient bin/jq=jq \
	lib/python3/dist-packages/jmespath=python3-jmespath; do
	[ ! -e "/usr/${need%%=*}" ] || continue
	apt_update
	if apt-cache policy "${need#*=}" | grep -q 'Candidate: [0-9]'; then
		missing="$missing ${need#*=}"
	else
		echo "setup: this release has no ${need#*=}, so its test is skipped" >&2
	fi
done
[ -z "$missing" ] || apt_install $missing
