#!/bin/sh
# Gets another PostgreSQL than the system's own, once. Its programs are then in the folder bin
# below /var/cache/solevip/NAME, where the server's user can read them.
#
#   setup-postgresql.sh            version 18 from conda-forge, as postgresql
#   setup-postgresql.sh 13 to 17   that version from conda-forge, as postgresql-13 and so on
#   setup-postgresql.sh 19         from Debian experimental or unstable, as postgresql-19
set -eu
umask 022
. "$(dirname "$0")/setup-common.sh"

# unpack FOLDER MAJOR unpacks Debian's packages with their libraries. The programs start each other,
# so a wrapper won't do: each is pointed at the unpacked loader and libraries.
unpack() {
	[ "$(system)" = debian ] || fail "PostgreSQL $2 can be unpacked only on Debian"
	lock "$1"
	[ ! -d "$1" ] || return 0
	command -v patchelf >/dev/null || apt_install patchelf
	find_mirror
	echo "setup: unpacking PostgreSQL $2 into $1" >&2
	discard "$1.new"
	mkdir -p "$1.new/archives/partial"
	cd "$1.new"
	list_release sid experimental
	# The server needs none of these, and their own dependencies are often broken in unstable.
	printf 'Package: %s\nStatus: install ok installed\nArchitecture: all\nVersion: 999\n\n' \
		postgresql-common postgresql-client-common locales ssl-cert tzdata debconf >status
	quietly apt_in_release apt-get -o Dir::State::Status="$PWD/status" -o Dir::State::extended_states="$PWD/states" \
		install -y --download-only --no-install-recommends -t experimental "postgresql-$2"
	for package in archives/lib*.deb archives/zlib*.deb archives/openssl-provider*.deb archives/postgresql*-"$2"_*.deb; do
		dpkg-deb -x "$package" tree
	done
	cd tree
	ln -s "usr/lib/postgresql/$2/bin" bin
	loader=$1/$(ls usr/lib/*/ld-linux*)
	for program in bin/*; do
		quietly patchelf --set-interpreter "$loader" --force-rpath --set-rpath "$(dirname "$loader")" "$program"
	done
	mv -T "$1.new/tree" "$1"
	cd /
	discard "$1.new"
}

need_root "another PostgreSQL"
case "$*" in
'') conda_install /var/cache/solevip/postgresql postgresql=18 ;;
1[3-7]) conda_install "/var/cache/solevip/postgresql-$1" "postgresql=$1" ;;
19) unpack /var/cache/solevip/postgresql-19 19 ;;
*) fail "the argument is 13 to 17, 19 or none, not \"$*\"" ;;
esac
