#!/bin/sh
# Gets Patroni 4 and vip-manager from Debian 13, for make bench and test/recipes. They are only
# unpacked: to install them would start services. Their libraries are installed from this system's release.
set -eu
. "$(dirname "$0")/setup-common.sh"

folder=/var/cache/solevip/patroni-4 # the server's user must be able to read it
[ ! -d "$folder" ] || exit 0
if [ "$(id -u)" != 0 ] || [ "$(system)" != debian ]; then
	echo "setup: no Patroni, so it is not measured and its recipe is not tested: that needs root and Debian"
	exit 0
fi
lock "$folder"
[ ! -d "$folder" ] || exit 0
# Of the clients for several stores, which are alternatives, only etcd's is needed.
apt_install python3-etcd python3-click python3-dateutil python3-prettytable python3-psutil python3-psycopg2 python3-urllib3 python3-yaml
find_mirror
echo "setup: unpacking patroni and vip-manager2 of Debian 13 into $folder"
discard "$folder.new"
mkdir -p "$folder.new/apt"
cd "$folder.new/apt"
list_release trixie
quietly apt_in_release apt-get download patroni python3-ydiff vip-manager2
for package in ./*.deb; do
	quietly dpkg-deb -x "$package" ..
done
cd /
discard "$folder.new/apt"
quietly /usr/bin/python3 -m compileall "$folder.new/usr/lib/python3" # as an installation does
chmod a+rX "$(dirname "$folder")"
mv -T "$folder.new" "$folder"
