#!/bin/sh
# Installs the providers' commands with which test/clouds runs packaging/examples/cloud.sh.
set -eu
. "$(dirname "$0")/setup-common.sh"

need_root "the providers' commands"
finish_dpkg
missing=
for need in bin/aws=awscli bin/hcloud=hcloud-cli bin/openstack=python3-openstackclient bin/jq=jq \
	lib/python3/dist-packages/jmespath=python3-jmespath; do
	[ -e "/usr/${need%%=*}" ] || missing="$missing ${need#*=}"
done
[ -z "$missing" ] || apt_install $missing
