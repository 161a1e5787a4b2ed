#!/bin/sh
# Installs this node's updates with apt or dnf under "solevip node drain", and reboots if that is
# needed. All nodes may run it at the same time. See "Automatic updates" in docs/operation.md.
set -eu

# The package lists and downloads are private. So nothing refreshes them while this node waits, and
# the last node installs no newer versions than the first one did.
cache=/var/cache/solevip-update

# needrestart would restart this script's own service. reboot_needed takes its place.
export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none UCF_FORCE_CONFFOLD=1 NEEDRESTART_SUSPEND=1

# Edited configuration files stay. Ubuntu's phased updates would reach the nodes on different days.
run_apt() {
	apt-get -q -y -o Dir::State::Lists=$cache/lists -o Dir::Cache=$cache -o DPkg::Lock::Timeout=3600 \
		-o DPkg::Options::=--force-confdef -o DPkg::Options::=--force-confold -o DPkg::Use-Pty=0 \
		-o APT::Get::Never-Include-Phased-Updates=true -o APT::Update::Error-Mode=any "$@" </dev/null
}

run_dnf() {
	dnf --setopt=cachedir=$cache --setopt=system_cachedir=$cache "$@" </dev/null
}

# servers reads lines of a package and its version. It prints those of MariaDB's and MySQL's servers,
# with only the series of the version, such as 10.11.
servers() {
	grep -Ei '^(mariadb|mysql|percona-server)[0-9.]*(-community|-commercial)?-server(-core)?(-[0-9.]+)? ' |
		sed -E 's/ ([0-9]+:)?([0-9]+\.[0-9]+).*/ \2/'
}

# refuse_new_series INSTALLED PLANNED HOLD fails if the planned packages have another series of the
# server, as a rolling repository offers. That upgrade needs a backup first, and can't be undone.
refuse_new_series() {
	series=$(echo "$1" | servers | sed 's/.* //')
	[ -n "$series" ] || return 0
	new=$(echo "$2" | servers | while read -r name version; do
		echo "$series" | grep -Fqx "$version" || echo "$name"
	done | sort -u | xargs)
	[ -n "$new" ] || return 0
	echo "error: the updates include a new major version of the database server; see docs/mysql.md for that upgrade" >&2
	echo "hint: use the repository of the installed series, or $3 $new" >&2
	exit 1
}

# download_updates sets pending if there is something to install.
download_updates() {
	pending=
	if command -v apt-get >/dev/null; then
		mkdir -p $cache/lists/partial $cache/archives/partial
		run_apt update
		plan=$(run_apt upgrade --with-new-pkgs --simulate)
		# The metapackage of PostgreSQL's own repository brings each new major version, and may upgrade the data.
		if echo "$plan" | grep -E '^Inst postgresql-[0-9]+ \('; then
			echo "error: the updates include a new major version of PostgreSQL; run: apt-mark hold postgresql" >&2
			exit 1
		fi
		refuse_new_series "$(dpkg-query --show --showformat '${db:Status-Status} ${Package} ${Version}\n' | sed -n 's/^installed //p')" \
			"$(echo "$plan" | sed -En 's/^Inst ([^ ]+) (\[[^]]*\] )?\(([^ ]+).*/\1 \3/p')" "run: apt-mark hold"
		run_apt upgrade --with-new-pkgs --download-only
		if echo "$plan" | grep -q '^Inst '; then pending=yes; fi
	else
		run_dnf -y --refresh upgrade --downloadonly
		plan=$(export LC_ALL=C && run_dnf --cacheonly --assumeno upgrade 2>/dev/null) || pending=yes # it fails if it had to ask
		# A row has a package, its architecture and its version, and may be wrapped after each of them.
		refuse_new_series "$(rpm --query --all --queryformat '%{NAME} %{VERSION}\n')" \
			"$(echo "$plan" | awk '/^Skipping/ { exit } { for (i = 1; i <= NF; i++) { if ($i ~ /^[0-9]/) print name, $i; name = last; last = $i } }')" \
			"add to excludepkgs in /etc/dnf/dnf.conf:"
	fi
}

install_updates() {
	if command -v apt-get >/dev/null; then
		run_apt upgrade --with-new-pkgs
		run_apt clean
	else
		run_dnf -y --cacheonly upgrade
	fi
}

# reboot_needed succeeds if a package asks for a reboot, if a kernel was installed since the boot,
# or if a process still uses a program or a library that was replaced. solevip doesn't count: its
# daemon reloads, and the drain ends. Unlike needrestart, it doesn't see an interpreter's scripts.
reboot_needed() {
	[ -e /run/reboot-required ] ||
		find /boot -maxdepth 1 -type f -name 'vmlinu[xz]-*' -newerct "@$(sed -n 's/^btime //p' /proc/stat)" | grep -q . ||
		grep -Ehs ' r-xp .* /(usr/)?(s?bin|lib[^ /]*|pgsql-[0-9]+)/[^ ]* \(deleted\)$' /proc/[0-9]*/maps | grep -qv '/sbin/solevip'
}

case $* in
'')
	download_updates
	if [ -z "$pending" ] && ! reboot_needed; then
		echo "no updates are pending, and no reboot is needed"
		exit 0
	fi
	# The primary goes last if the other nodes finish their downloads within --yield of its own.
	exec solevip node drain --reason "automatic updates" --yield 5m --timeout 3h -- sh "$0" --drained
	;;
--drained)
	trap 'exit 1' HUP INT TERM # the shell runs a trap only when the package manager has ended
	install_updates
	if reboot_needed; then systemctl reboot; fi
	;;
*)
	echo "usage: $0" >&2
	exit 2
	;;
esac
