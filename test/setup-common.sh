# What the set-up scripts share; they source it. Any of them may be interrupted, and may run beside
# another one, or beside another user of apt.

PATH=$PATH:/usr/sbin:/sbin
export DEBIAN_FRONTEND=noninteractive LC_ALL=C # what apt writes is read here
cache=${XDG_CACHE_HOME:-$HOME/.cache}/solevip
patience=${SOLEVIP_SETUP_WAIT:-900} # seconds to wait for a lock

# fail is for a set-up that should have worked. Tests must not be skipped because of it.
fail() {
	echo "setup: error: $*" >&2
	exit 1
}

# need_root WHAT ends the script unless it may install that for the whole system.
need_root() {
	[ "$(id -u)" = 0 ] || fail "only root can set up $1"
}

# quietly shows what a command wrote only if it fails, and then ends the script.
quietly() {
	said=$("$@" 2>&1) && return
	echo "$said" | tail -n 30 >&2
	fail "this failed: $*"
}

# lock FOLDER waits until no other run makes that folder, and keeps the lock until the script ends
# or locks another. Look again afterwards: the other run may have made it. Children inherit the
# lock, so one that outlives an interrupted run is waited for, too.
lock() {
	mkdir -p "$(dirname "$1")"
	exec 9>"$1.lock"
	flock -n 9 && return
	echo "setup: waiting for another run that makes $1" >&2
	flock -w "$patience" 9 || fail "another run still has $1.lock after $patience s"
}

# discard FOLDER removes what an interrupted run left there. It never deletes through a mount.
discard() {
	[ -e "$1" ] || return 0
	real=$(realpath "$1")
	findmnt -rn -o TARGET | sort -r | while read -r point; do
		point=$(printf '%s' "$point" | sed 's/\\x20/ /g')
		case $point/ in "$real"/*)
			# Otherwise the unmount of a bound /dev or /sys would spread to the original.
			mount --make-rprivate "$point" && umount -l "$point" || fail "$point can't be unmounted"
			;;
		esac
	done || exit 1
	rm -rf --one-file-system "$1"
}

# patiently runs apt-get or dpkg, again and again while another program has one of their locks.
# apt's own DPkg::Lock::Timeout covers neither its lists nor its archives, and both programs
# report a lock only in words.
patiently() {
	deadline=$(($(date +%s) + patience)) waiting=
	until said=$("$@" 2>&1); do
		if ! echo "$said" | grep -Eq 'Could not get lock|locked by another process' || [ "$(date +%s)" -ge $deadline ]; then
			echo "$said" | tail -n 30 >&2
			fail "this failed: $*"
		fi
		[ -n "$waiting" ] || echo "setup: waiting for another program that uses apt or dpkg" >&2
		waiting=yes
		sleep 1
	done
}

# apt_update fetches the package lists, once in a run.
apt_update() {
	[ -n "${updated:-}" ] || patiently apt-get update
	updated=yes
}

# finish_dpkg completes an installation that was interrupted. Until then apt refuses to work, and
# a program may be there without its settings.
finish_dpkg() {
	command -v dpkg >/dev/null && [ "$(id -u)" = 0 ] || return 0
	[ -n "$(ls "${DPKG_ADMINDIR:-/var/lib/dpkg}/updates")$(unfinished '^.[HUFWt]|^..R')" ] || return 0
	echo "setup: finishing an installation that was interrupted, or waiting for it" >&2
	# This fails for a package whose dependency is not unpacked yet, which apt mends next.
	(patiently dpkg --configure -a) 2>/dev/null || true
	[ -n "$(unfinished '^.[HUFWt]|^..R')" ] || return 0
	apt_update
	patiently apt-get install -y --no-install-recommends --no-remove --fix-broken --reinstall $(unfinished '^iH|^i.R')
}

# unfinished prints the packages whose three letters of status match.
unfinished() {
	dpkg-query -W -f '${db:Status-Abbrev} ${binary:Package}\n' | awk -v status="$1" '$1 ~ status { print $2 }'
}

# apt_install installs packages, and says so.
apt_install() {
	echo "setup: installing from this system's package sources:" "$@" >&2
	finish_dpkg
	apt_update
	patiently apt-get install -y --no-install-recommends "$@"
}

# conda_install FOLDER PACKAGE... installs packages from conda-forge, once. Such a folder can't be
# renamed, so a file in it says that it is complete.
conda_install() {
	prefix=$1
	shift
	[ ! -e "$prefix/complete" ] || return 0
	conda=$(command -v micromamba || command -v mamba || command -v conda) ||
		fail "install micromamba, mamba or conda, to get these from conda-forge: $*"
	lock "$prefix"
	[ ! -e "$prefix/complete" ] || return 0
	discard "$prefix"
	echo "setup: installing from conda-forge into $prefix: $*" >&2
	quietly "$conda" create --yes --prefix "$prefix" --override-channels --channel conda-forge "$@"
	chmod -R a+rX "$prefix"
	touch "$prefix/complete"
}

# system prints the name of this distribution, such as debian or ubuntu.
system() {
	[ ! -r /etc/os-release ] || (. /etc/os-release && echo "${ID:-}")
}

# find_mirror sets mirror to where this system's own packages come from.
find_mirror() {
	mirror=$(listed_mirror)
	[ -z "$mirror" ] || return 0
	apt_update # a new container has no lists
	mirror=$(listed_mirror)
	[ -n "$mirror" ] || fail "apt has no package source of Debian or Ubuntu"
}

listed_mirror() {
	apt-get indextargets --format '$(ORIGIN) $(RELEASE) $(REPO_URI)' 'Created-By: Packages' |
		awk '($1 == "Debian" || $1 == "Ubuntu") && !/security/ { print $3; exit }'
}

# list_release RELEASE... fetches the package lists of Debian releases from $mirror into the current
# directory, for apt_in_release.
list_release() {
	mkdir -p lists/partial
	for suite; do
		echo "deb [arch=$(dpkg --print-architecture) signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main"
	done >sources.list
	quietly apt_in_release apt-get update
}

# apt_in_release runs an apt program with the package lists of one release, apart from the system's.
apt_in_release() {
	program=$1
	shift
	"$program" -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$PWD/lists" \
		-o Dir::State::Status=/dev/null -o Dir::Cache="$PWD" -o Acquire::Languages=none "$@"
}

# bootstrap FOLDER RELEASE PACKAGE,... unpacks a minimal system. The folder appears only when it is
# complete. debootstrap's mounts are in a namespace of their own, and end with it.
bootstrap() {
	lock "$1"
	[ ! -d "$1" ] || [ -z "$(ls -A "$1")" ] || return 0
	command -v debootstrap >/dev/null || apt_install debootstrap
	find_mirror
	echo "setup: unpacking a minimal $2 with $3 into $1" >&2
	discard "$1.new"
	# One sync at the end replaces dpkg's sync of each file.
	mkdir -p "$1.new/etc/dpkg/dpkg.cfg.d"
	echo force-unsafe-io >"$1.new/etc/dpkg/dpkg.cfg.d/unpacking"
	quietly timeout --foreground 1200 unshare --mount debootstrap --variant=minbase --include="$3" "$2" "$1.new" "$mirror"
	rm -f "$1.new"/var/cache/apt/archives/*.deb "$1.new/etc/dpkg/dpkg.cfg.d/unpacking"
	sync -f "$1.new"
	mv -T "$1.new" "$1"
}
