#!/bin/sh
# Gets a real MySQL server for the tests. Debian has one in unstable only, so a small system of that is unpacked into a folder
# of its own, once, and nothing of it is installed here. Without Debian or root this says so, and they are skipped.
set -eu
. "$(dirname "$0")/setup-common.sh"

folder=${SOLEVIP_MYSQL:-$cache/mysql}
without() {
	echo "setup: no MySQL server, so its tests are skipped: $*"
	exit 0
}

[ ! -x "$folder/usr/sbin/mysqld" ] || exit 0
[ "$(id -u)" = 0 ] || without "it needs root"
[ "$(system)" = debian ] || without "this system is not Debian; SOLEVIP_MYSQL can name a folder with one"
bootstrap "$folder" sid mysql-server-core,mysql-client-core
[ -x "$folder/usr/sbin/mysqld" ] || fail "$folder has no usr/sbin/mysqld; remove the folder, and try again"
