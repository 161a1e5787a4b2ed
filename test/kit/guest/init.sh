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
[ ! -e "$dir/host.sh" ] || . "$dir/host.sh"
sh -e "$dir/boot.sh"
if [ ! -e "$dir/system" ]; then
	/jobs
	exit
fi

# This guest has a system of its own, whose systemd runs the jobs.
modprobe -a virtio_blk ext4
mkdir /system
mount -t ext4 /dev/vda /system
cp /jobs /system/usr/local/sbin/lab-jobs
cat >/system/etc/systemd/system/lab-jobs.service <<EOF
[Unit]
After=multi-user.target
[Service]
Environment=dir=$dir HOME=/root
ExecStart=/usr/local/sbin/lab-jobs
EOF
for point in /lib/modules "$shared" /dev; do
	mkdir -p "/system$point"
	mount -o move "$point" "/system$point"
done
exec switch_root /system /lib/systemd/systemd
