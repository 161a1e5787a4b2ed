#!/bin/sh
# Makes a minimal system with debootstrap, once, in which test/packages installs the package. Where
# that fails it says so, and the test uses a throwaway copy of this machine's root instead.
set -eu

folder=${XDG_CACHE_HOME:-$HOME/.cache}/solevip/root
PATH=$PATH:/usr/sbin:/sbin
without() {
	echo "setup: no clean system, so the package is tested in a copy of this one: $*"
	exit 0
}

[ ! -d "$folder" ] || exit 0
[ "$(id -u)" = 0 ] || without "it needs root"
release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
source=$(apt-get indextargets --format '$(ORIGIN) $(RELEASE) $(REPO_URI)' 'Created-By: Packages' 2>/dev/null | sed -En "s/^(Debian|Ubuntu) $release //p" | head -n 1)
[ -n "$source" ] || without "this system has no package source of Debian or Ubuntu"
log=$(mktemp)
trap 'rm -rf --one-file-system "$log" "$folder.new"' EXIT
if ! command -v debootstrap >/dev/null 2>&1; then
	echo "setup: installing from this system's package sources: debootstrap"
	DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends debootstrap >"$log" 2>&1 || without "$(tail -n 1 "$log")"
fi
echo "setup: unpacking a minimal $release into $folder"
mkdir -p "${folder%/*}"
timeout 600 unshare --mount debootstrap --variant=minbase --include=nftables,passwd "$release" "$folder.new" "$source" >"$log" 2>&1 || without "$(tail -n 1 "$log")"
rm -f "$folder.new"/var/cache/apt/archives/*.deb
mv "$folder.new" "$folder"
