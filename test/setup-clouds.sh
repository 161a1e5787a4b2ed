#!/bin/sh
# Installs the providers' commands with which test/clouds runs packaging/examples/cloud.sh, and the
# library of the fence agent for Azure.
set -eu
. "$(dirname "$0")/setup-common.sh"

need_root "the providers' commands"
finish_dpkg
missing=
for need in bin/aws=awscli bin/hcloud=hcloud-cli bin/openstack=python3-openstackclient bin/jq=jq \
	lib/python3/dist-packages/jmespath=python3-jmespath lib/python3/dist-packages/azure/mgmt/compute=python3-azure; do
	[ -e "/usr/${need%%=*}" ] || missing="$missing ${need#*=}"
done
[ -z "$missing" ] || apt_install $missing
conda_install /var/cache/solevip/gcloud google-cloud-sdk # Debian has none
