#!/bin/sh
# A guest's first process. $shared and $dir come from the kernel's command line. If a step fails,
# the guest powers off, and the reason is the end of its console.
set -e
trap 'busybox poweroff -f' EXIT
export PATH=/bin HOME=/root
busybox mkdir -p /proc /sys /dev /run /tmp /etc /usr /var /disk /lib/modules "$shared"
/bin/busybox --install -s /bin # It leaves the programs that are there.
for alias in /sbin /usr/bin /usr/sbin; do ln -s /bin $alias; done
ln -s /run /var/run
chmod 1777 /tmp
echo 'root:x:0:0::/root:/bin/sh' >/etc/passwd
echo 'root:x:0:' >/etc/group
echo '127.0.0.1 localhost' >/etc/hosts
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for module in /early/*; do insmod "$module"; done
mount -t 9p -o trans=virtio,msize=512000,cache=loose,ro modules /lib/modules
mount -t 9p -o trans=virtio,msize=512000 shared "$shared"
ip link set lo up
if [ -e "$dir/disk" ]; then
	modprobe -a virtio_blk ext4
	mount -t ext4 /dev/vda /disk
fi
sh -e "$dir/boot.sh"

# Each line on the second serial port names a directory with a command to run.
exec </dev/ttyS1
stty -echo
cat /proc/sys/kernel/random/boot_id >"$dir/booted.new"
mv "$dir/booted.new" "$dir/booted"
set +e
while read -r job; do
	(
		job=$dir/$job
		sh "$job/script" <"$job/stdin" >"$job/stdout" 2>"$job/stderr"
		echo $? >"$job/code"
	) &
done
