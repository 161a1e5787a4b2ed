#!/bin/sh
# Gets a real MySQL server for the tests, once, into a folder of its own. Debian's releases have none.
#
#   setup-mysql.sh            MySQL 8.4 from conda-forge, which the tests use by default
#   setup-mysql.sh 8.0|8.4    that release from conda-forge
#   setup-mysql.sh unstable   the newest one (9.7), in a small system of Debian unstable
set -eu
. "$(dirname "$0")/setup-common.sh"

case "$*" in
'')
	[ -n "${SOLEVIP_MYSQL:-}" ] || conda_install "$cache/mysql-8.4" mysql-server=8.4 mysql-client=8.4
	;;
8.0 | 8.4) conda_install "$cache/mysql-$1" "mysql-server=$1" "mysql-client=$1" ;;
unstable)
	folder=$cache/mysql
	[ ! -x "$folder/usr/sbin/mysqld" ] || exit 0
	need_root "the MySQL of Debian unstable"
	[ "$(system)" = debian ] || fail "the MySQL of Debian unstable can be unpacked only on Debian"
	bootstrap "$folder" sid mysql-server-core,mysql-client-core
	[ -x "$folder/usr/sbin/mysqld" ] || fail "$folder has no usr/sbin/mysqld; remove the folder, and try again"
	;;
*) fail "the argument is 8.0, 8.4 or unstable, not \"$*\"" ;;
esac
