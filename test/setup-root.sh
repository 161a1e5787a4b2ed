#!/bin/sh
# Makes a minimal system with debootstrap, once, in which test/packages installs the package. Without
# root, or Debian or Ubuntu, it says so, and the test uses a throwaway copy of this machine's root.
set -eu
. "$(dirname "$0")/setup-common.sh"

folder=$cache/root
without() {
	echo "setup: no clean system, so the package is tested in a copy of this one: $*"
	exit 0
}

[ ! -x "$folder/usr/sbin/nft" ] || exit 0
[ "$(id -u)" = 0 ] || without "it needs root"
case $(system) in debian | ubuntu) ;; *) without "this system is not Debian or Ubuntu" ;; esac
bootstrap "$folder" "$(. /etc/os-release && echo "${VERSION_CODENAME:-sid}")" nftables,passwd
[ -x "$folder/usr/sbin/nft" ] || fail "$folder is not complete; remove it, and try again"
