#!/bin/sh
# Installs what "make test-lab" and "make test-all" use from Debian or Ubuntu, if it is missing,
# and says so. Neither solevip itself nor "make test" needs any of it.
set -eu
. "$(dirname "$0")/setup-common.sh"
cd "$(dirname "$0")/.."

# command=package
needs="ip=iproute2 nft=nftables fence_ipmilan=fence-agents ping=iputils-ping ps=procps ipmi_sim=openipmi ipmitool=ipmitool
	keepalived=keepalived aiosmtpd=python3-aiosmtpd tcpdump=tcpdump tshark=tshark mariadbd=mariadb-server-core mariadb=mariadb-client-core
	mariadb-backup=mariadb-backup mariadb-binlog=mariadb-client nova=python3-novaclient
	mkfs.ext4=e2fsprogs mkfs.xfs=xfsprogs mkfs.btrfs=btrfs-progs fuser=psmisc modprobe=kmod curl=curl"
# The same, but only unpacked here, in bin/tools: to install it would start a service.
unpacked="etcd=etcd-server etcdctl=etcd-client vrrpd=frr bird=bird2 initdb=postgresql pgbackrest=pgbackrest
	pgbouncer=pgbouncer conntrackd=conntrackd nginx=nginx haproxy=haproxy mariadbd-safe=mariadb-server"
# Only a run that has the lock changes bin/tools. One that was interrupted leaves bin/tools/deb.
if [ "$(id -u)" = 0 ]; then
	lock bin/tools
	[ ! -d bin/tools/deb ] || discard bin/tools/usr
	discard bin/tools/deb
	finish_dpkg
fi
PATH=$PATH:$PWD/bin/tools/usr/bin:$PWD/bin/tools/usr/sbin:/usr/lib/frr:$PWD/bin/tools/usr/lib/frr
for dir in /usr/lib/postgresql/*/bin "$PWD"/bin/tools/usr/lib/postgresql/*/bin; do
	PATH=$PATH:$dir
done

lacking() {
	for need in $1; do
		command -v "${need%%=*}" >/dev/null 2>&1 || printf ' %s' "${need#*=}"
	done
}

if ! command -v go >/dev/null 2>&1; then
	echo "setup: Go is missing: install the version that go.mod names, then try again" >&2
	exit 1
fi
install=$(lacking "$needs")
unpack=$(lacking "$unpacked")
[ -x bin/tools/usr/lib/ocf/resource.d/heartbeat/nginx ] || unpack="$unpack resource-agents"
if [ -z "$install$unpack" ]; then
	echo "setup: nothing to install"
	exit 0
fi
command -v apt-get >/dev/null || fail "this needs Debian or Ubuntu, to get:$install$unpack"
need_root "the missing packages:$install$unpack"

[ -z "$install" ] || apt_install $install
if [ -n "$unpack" ]; then
	apt_update
	# The package postgresql is empty: it names the version that this system has.
	version=$(apt-cache depends postgresql | sed -n 's/^ *Depends: postgresql-\([0-9]*\)$/\1/p')
	unpack=$(echo "$unpack" | sed "s/postgresql/postgresql-$version postgresql-client-$version/")
	# Ubuntu splits the agents, and its release 22.04 has the program nginx in nginx-core.
	split=$(apt-cache search --names-only '^resource-agents-(base|common|extra)$' | cut -d' ' -f1 | xargs)
	core=$(apt-cache depends nginx | sed -n 's/^[ |]*Depends: \(nginx-core\)$/\1/p' | sort -u)
	unpack=$(echo "$unpack" | sed "s/resource-agents/${split:-&}/; s/nginx/${core:-&}/")
	# A module of nginx would bring its service along.
	libraries=$(apt-cache depends $unpack | sed -n '/libnginx-mod/d; s/^ *Depends: \(lib[^ ]*\)$/\1/p' | sort -u)
	echo "setup: unpacking into bin/tools:$unpack; installing their libraries:" $libraries
	patiently apt-get install -y --no-install-recommends --no-upgrade $libraries
	mkdir -p bin/tools/deb
	(cd bin/tools/deb && patiently apt-get download $unpack)
	for package in bin/tools/deb/*.deb; do
		quietly dpkg-deb -x "$package" bin/tools
	done
	rm -rf bin/tools/deb
fi
echo "setup: done"
