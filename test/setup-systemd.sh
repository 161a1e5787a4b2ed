#!/bin/sh
# Makes the disks of the lab with systemd, once: a Debian 12 in "base", and a layer on top of it for
# each kind that is named as an argument (default: mariadb postgresql). A folder gets its name only
# when it is whole, so an interrupted run leaves nothing that the next one trusts.
# On Debian, as root, a failure is an error. Elsewhere this says why the tests are skipped.
set -eu

folder=${XDG_CACHE_HOME:-$HOME/.cache}/solevip/systemd-lab
PATH=$PATH:/usr/sbin:/sbin
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
[ $# -gt 0 ] || set -- mariadb postgresql

without() {
	echo "setup: tests with systemd are skipped: $*"
	exit 0
}
fail() {
	echo "setup: no disks for the lab with systemd: $*" >&2
	exit 1
}
quietly() {
	"$@" >"$folder/log" 2>&1 9>&- || {
		tail -n 20 "$folder/log" >&2
		fail "the whole output is in $folder/log"
	}
}
debian_mirror() {
	apt-get indextargets --format '$(ORIGIN) $(REPO_URI)' 'Created-By: Packages' | sed -n 's/^Debian //p' | grep -v security | head -n 1
}

# update_lists tries again, because apt-get update doesn't wait for its lock.
update_lists() {
	for _ in $(seq 60); do
		apt-get update >/dev/null 2>&1 && return
		sleep 5
	done
	quietly apt-get update
}

make_base() {
	mirror=${SOLEVIP_DEBIAN_MIRROR:-$(debian_mirror)}
	if [ -z "$mirror" ] || ! command -v debootstrap >/dev/null; then
		update_lists
		mirror=${mirror:-$(debian_mirror)}
	fi
	[ -n "$mirror" ] || fail "apt has no source of Debian; set SOLEVIP_DEBIAN_MIRROR to the URL of a mirror"
	if ! command -v debootstrap >/dev/null; then
		echo "setup: installing from this system's package sources: debootstrap"
		dpkg --configure -a >/dev/null 2>&1 || true # after an interrupted run; apt reports what is left
		quietly apt-get -o DPkg::Lock::Timeout=600 install -y --no-install-recommends debootstrap
	fi
	echo "setup: unpacking Debian 12 with systemd into $folder/base"
	new=$folder/base.new
	rm -rf --one-file-system "$new"
	quietly timeout 1800 unshare --mount debootstrap --variant=minbase \
		--include=systemd,systemd-sysv,systemd-container,dbus,openssh-server,ifupdown,iproute2,iputils-ping,procps,nftables,logrotate,curl,less,sudo \
		bookworm "$new" "$mirror"
	echo 'APT::Install-Recommends "false";' >"$new/etc/apt/apt.conf.d/lab" # the machines can't reach a mirror
	# Root may log in from each machine to each. The lab's network has no way in or out.
	quietly chroot "$new" sh -ec 'apt-get clean; : >/etc/machine-id; rm -f /var/lib/dbus/machine-id
		mkdir -p -m 700 ~root/.ssh; cd ~root/.ssh; ssh-keygen -q -t ed25519 -N "" -f id_ed25519; cp id_ed25519.pub authorized_keys
		echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts'
	mv "$new" "$folder/base"
}

# make_layer NAME PACKAGE... keeps what the packages add to the base. Their .debs stay in apt's cache,
# so that a machine can reinstall them.
make_layer() {
	layer=$folder/$1
	shift
	[ ! -d "$layer" ] || return 0
	echo "setup: installing into $layer: $*"
	rm -rf --one-file-system "$layer.new"
	mkdir -p "$layer.new/upper" "$layer.new/work" "$layer.new/root"
	quietly timeout 1800 unshare --mount --pid --fork --kill-child sh -ec '
		mount -t overlay overlay -o "lowerdir=${0%/*}/base,upperdir=$0/upper,workdir=$0/work" "$0/root"
		cd "$0/root"
		mount -t proc proc proc
		printf "#!/bin/sh\nexit 101\n" >usr/sbin/policy-rc.d
		chmod +x usr/sbin/policy-rc.d
		chroot . apt-get update
		chroot . apt-get install -y -o Dpkg::Options::=--force-unsafe-io "$@"
		rm usr/sbin/policy-rc.d' "$layer.new" "$@"
	mv "$layer.new/upper" "$layer"
	rm -rf --one-file-system "$layer.new"
}

[ "$(uname -s)" = Linux ] && [ "$(id -u)" = 0 ] || without "they need root on Linux"
grep -qsx ID=debian /etc/os-release || [ -n "${SOLEVIP_DEBIAN_MIRROR:-}" ] || [ -d "$folder/base" ] ||
	without "this system is not Debian; set SOLEVIP_DEBIAN_MIRROR to the URL of a Debian mirror"
mkdir -p "$folder"
exec 9>"$folder/lock"
flock 9
[ -d "$folder/base" ] || make_base
mkdir -p "$folder/none"
for kind; do
	case $kind in
	none) ;;
	mariadb) make_layer mariadb mariadb-server mariadb-backup ;;
	postgresql) make_layer postgresql postgresql ;;
	*) fail "there are none, mariadb and postgresql, but no $kind" ;;
	esac
done
rm -f "$folder/log"
