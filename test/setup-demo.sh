#!/bin/sh
# Prepares "make demo", or "make demo-db" with the argument db. As root on Debian or Ubuntu, it gets
# the programs that the demo shows, and starts no service. It never fails: the demo itself says
# what it has to do without.
. "$(dirname "$0")/setup-common.sh"
cd "$(dirname "$0")/.." || exit 0
patience=${SOLEVIP_SETUP_WAIT:-30}
tools=$PWD/bin/demo-tools
PATH=$PATH:$tools/usr/bin:$tools/usr/sbin

has() { command -v "$1" >/dev/null; }

# unpack puts packages into bin/demo-tools, because installing them would enable their services.
unpack() {
	echo "setup: unpacking into bin/demo-tools, and installing their libraries: $*" >&2
	lock "$tools"
	apt_update
	libraries=$(apt-cache depends "$@" | sed -n 's/^ *Depends: \(lib[^ ]*\)$/\1/p')
	patiently apt-get install -y --no-install-recommends --no-upgrade --no-remove $libraries
	rm -rf "$tools.new"
	mkdir -p "$tools.new" "$tools" && cd "$tools.new" || exit
	patiently apt-get download "$@"
	for package in *.deb; do
		quietly dpkg-deb -x "$package" .
	done
	quietly cp -alf usr "$tools" # hard links, so that no program is ever half written
	rm -rf "$tools.new"
}

# install_beside never replaces a package, such as MySQL's.
install_beside() {
	echo "setup: installing from this system's package sources: $*" >&2
	apt_update
	patiently apt-get install -y --no-install-recommends --no-upgrade --no-remove "$@"
}

missing=
if [ "${1:-}" = db ]; then
	get=install_beside
	has mariadbd || missing=mariadb-server-core
	has mariadb-backup || missing="$missing mariadb-backup"
else
	get=unpack
	has ipmi_sim || missing=openipmi
	has keepalived || missing="$missing keepalived"
fi
if [ -n "$missing" ] && has apt-get && [ -w /var/lib/dpkg ] && bin/solevip-lab try-namespaces 2>/dev/null; then
	export NEEDRESTART_SUSPEND=1 # Ubuntu would restart services after an installation
	($get $missing) || echo "setup: continuing without" $missing >&2
fi
exit 0
