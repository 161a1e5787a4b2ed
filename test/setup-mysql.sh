#!/bin/sh
# Gets a real MySQL server for the tests. Debian has one in unstable only, so a small system of that is unpacked into a folder
# of its own, once, and nothing of it is installed here. Where it can't be had this says so, and they are skipped.
set -eu

folder=${SOLEVIP_MYSQL:-${XDG_CACHE_HOME:-$HOME/.cache}/solevip/mysql}
PATH=$PATH:/usr/sbin:/sbin
without() {
	echo "setup: no MySQL server, so its tests are skipped: $*"
	exit 0
}

[ ! -x "$folder/usr/sbin/mysqld" ] || exit 0
[ "$(id -u)" = 0 ] || without "it needs root"
# Where this system's own packages come from.
source=$(apt-get indextargets --format '$(ORIGIN) $(REPO_URI)' 'Created-By: Packages' 2>/dev/null | sed -n 's/^Debian //p' | grep -v security | head -n 1)
[ -n "$source" ] || without "this system is not Debian; SOLEVIP_MYSQL can name a folder with one"
log=$(mktemp)
trap 'rm -rf "$log" "$folder.new"' EXIT
if ! command -v debootstrap >/dev/null 2>&1; then
	echo "setup: installing from this system's package sources: debootstrap"
	DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends debootstrap >"$log" 2>&1 || without "$(tail -n 1 "$log")"
fi
echo "setup: unpacking a MySQL server into $folder"
rm -rf "$folder.new"
mkdir -p "${folder%/*}"
timeout 600 debootstrap --variant=minbase --include=mysql-server-core,mysql-client-core sid "$folder.new" "$source" >"$log" 2>&1 || without "$(tail -n 1 "$log")"
rm -rf "$folder.new"/var/cache/apt/archives/*.deb
mv "$folder.new" "$folder"
