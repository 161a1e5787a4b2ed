#!/bin/sh
# Gets this system's Patroni and vip-manager, for make bench and test/recipes. They are only unpacked:
# to install them would start services. Their libraries are installed.
set -eu
. "$(dirname "$0")/setup-common.sh"

folder=/var/cache/solevip/patroni # the server's user must be able to read it
[ ! -d "$folder" ] || exit 0
if [ "$(id -u)" != 0 ] || [ "$(system)" != debian ]; then
	echo "setup: no Patroni, so it is not measured and its recipe is not tested: that needs root and Debian"
	exit 0
fi
lock "$folder"
[ ! -d "$folder" ] || exit 0
apt_update
# Of the clients for several stores, which are alternatives, only etcd's is needed.
apt_install python3-etcd $(apt-cache depends -o APT::Cache::ShowOnlyFirstOr=true patroni | sed -n 's/^ *Depends: \(python3-[^ ]*\)$/\1/p')
echo "setup: unpacking patroni and vip-manager into $folder"
discard "$folder.new"
mkdir -p "$folder.new"
(cd "$folder.new" && patiently apt-get download patroni vip-manager)
for package in "$folder.new"/*.deb; do
	quietly dpkg-deb -x "$package" "$folder.new"
done
chmod a+rX "$(dirname "$folder")"
mv -T "$folder.new" "$folder"
