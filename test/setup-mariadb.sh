#!/bin/sh
# Gets a newer MariaDB than this system's for the tests of database/mariadb: Debian 13's, which is unpacked with a small system into a folder of
# its own, once. Nothing of it is installed here. Afterwards:
#
#   SOLEVIP_TIER=lab SOLEVIP_MARIADB=$(test/setup-mariadb.sh) go test ./database/mariadb
set -eu
umask 022
. "$(dirname "$0")/setup-common.sh"

folder=${SOLEVIP_MARIADB:-/var/cache/solevip/mariadb} # the server's user must be able to read it
if [ ! -x "$folder/usr/sbin/mariadbd" ]; then
	[ "$(system)" = debian ] || fail "this system is not Debian; SOLEVIP_MARIADB can name a folder with a server"
	bootstrap "$folder" trixie mariadb-server-core,mariadb-client,mariadb-backup
	[ -x "$folder/usr/sbin/mariadbd" ] || fail "$folder has no usr/sbin/mariadbd; remove the folder, and try again"
fi
echo "$folder"
