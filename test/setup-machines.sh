#!/bin/sh
# Gets what the lab's virtual machines need: qemu, and the kernels of the Debian releases that are
# named as arguments (default: bookworm). Kernels are unpacked into a cache folder, not installed.
# It also makes a disk with Debian 12, systemd, an NFS server and Redis. With --apparmor as the first
# argument, it makes another disk with AppArmor and the MySQL of Debian unstable.
set -eu
. "$(dirname "$0")/setup-common.sh"

scripts=$(realpath "$(dirname "$0")")
folder=${SOLEVIP_MACHINES:-$cache/machines}
apparmor=
[ "${1:-}" != --apparmor ] || { apparmor=yes; shift; }

[ "$(uname -sm)" = "Linux x86_64" ] || fail "virtual machines need Linux on x86-64"
need_root "virtual machines"
command -v apt-get >/dev/null || fail "virtual machines need Debian or Ubuntu"
mkdir -p "$folder"
folder=$(realpath "$folder")
lock "$folder"
for left in "$folder"/new.*; do
	discard "$left"
done
work=$(mktemp -d "$folder/new.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"

finish_dpkg
missing=
for package in qemu-system-x86 kmod e2fsprogs cpio xz-utils zstd libpopt0 libnl-genl-3-200 debian-archive-keyring; do
	dpkg-query -W -f '${Status}' $package 2>/dev/null | grep -q 'ok installed' || missing="$missing $package"
done
[ -z "$missing" ] || apt_install $missing

# Installing these two would rebuild this system's initramfs and add a service.
if [ ! -d "$folder/tools" ]; then
	apt_update
	patiently apt-get download busybox-static ipvsadm
	mkdir tools
	for package in ./*.deb; do
		quietly dpkg-deb -x "$package" unpacked
	done
	find unpacked -type f \( -path '*bin/busybox' -o -path '*bin/ipvsadm' \) -exec cp {} tools \;
	mv tools "$folder"
fi

# uncompress prints the kernel inside a vmlinuz, which saves an emulated processor several seconds
# of every boot. The offsets are those of Linux's Documentation/arch/x86/boot.rst.
uncompress() {
	sectors=$(od -An -tu1 -j 497 -N 1 "$1") offset=$(od -An -tu4 -j 584 -N 4 "$1") length=$(od -An -tu4 -j 588 -N 4 "$1")
	tail -c +$((($sectors + 1) * 512 + $offset + 1)) "$1" | head -c $(($length - 4)) >payload
	xz -dc <payload 2>/dev/null || zstd -dc <payload
}

for release in "${@:-bookworm}"; do
	[ ! -d "$folder/$release" ] || continue
	mirror=${SOLEVIP_DEBIAN_MIRROR:-}
	if [ -z "$mirror" ]; then
		[ "$(system)" = debian ] || fail "this system is not Debian; set SOLEVIP_DEBIAN_MIRROR to the URL of a Debian mirror"
		find_mirror
	fi
	echo "setup: unpacking the kernel of Debian $release into $folder/$release"
	mkdir -p "$work/$release/kernel/lib"
	cd "$work/$release"
	list_release "$release"
	package=$(apt_in_release apt-cache depends linux-image-amd64 | sed -n 's/^ *Depends: \(linux-image-.*\)/\1/p')
	quietly apt_in_release apt-get download "$package"
	quietly dpkg-deb -x ./*.deb all
	uncompress all/boot/vmlinuz-* >kernel/vmlinux || fail "the kernel of $release can't be uncompressed"
	quietly mv "$(find all -maxdepth 3 -path '*/lib/modules')" kernel/lib
	# Most of the package drives hardware that the guests don't have.
	for unused in sound drivers/gpu drivers/media drivers/scsi drivers/infiniband drivers/net/ethernet drivers/net/wireless; do
		rm -rf kernel/lib/modules/*/kernel/$unused
	done
	quietly find kernel -name '*.ko.xz' -exec xz -d {} +
	quietly depmod -b kernel "$(ls kernel/lib/modules)"
	mv kernel "$folder/$release"
done

# make_disk NAME SIZE LAYER... makes a disk of layers of the lab with systemd, the top one first. What
# would only keep an emulated processor busy is masked. So is all that cleans or covers /tmp, where a
# guest may have a directory of the host.
make_disk() {
	disk=$1.ext4 size=$2
	shift 2
	[ ! -e "$folder/$disk" ] || return 0
	"$scripts/setup-systemd.sh" "$1"
	echo "setup: making the disk $folder/$disk"
	cd "$(mktemp -d "$work/disk.XXXXXX")"
	mkdir -m 755 upper scratch root
	lower=
	for layer in "$@" base; do lower=$lower:$cache/systemd-lab/$layer; done
	quietly unshare --mount sh -ec '
		mount -t overlay overlay -o "lowerdir=$0,upperdir=upper,workdir=scratch" root
		rm -rf root/etc/hostname root/var/cache/apt root/var/lib/apt/lists root/usr/share/doc root/usr/share/locale
		: >root/etc/resolv.conf
		for unit in timers.target getty.target ssh.service cron.service e2scrub_reap.service tmp.mount; do
			ln -s /dev/null root/etc/systemd/system/$unit
		done
		ln -sf /dev/null root/etc/tmpfiles.d/tmp.conf
		mkfs.ext4 -q -d root "$1" "$2"' "${lower#:}" "$disk" "$size"
	sync "$disk"
	mv "$disk" "$folder"
}

make_disk system 1G storage
[ -z "$apparmor" ] || make_disk apparmor 4G apparmor mysql
