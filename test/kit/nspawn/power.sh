#!/bin/bash
# power MACHINE get power | set power 0|1
# A machine's power switch, for its BMC and for the lab. It lies in the lab's directory.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
lab=$(dirname "$0") machine=$1
home=$lab/$machine
. "$home/settings" # switch, netns, cgroup, base, layer, mac

is_on() { grep -qs 'populated 1' "$cgroup/cgroup.events"; }

# supervise runs the machine for as long as it has power. nspawn ends with 133 for a reboot.
# The machine's cgroup namespace begins at a cgroup of the lab, so its systemd sees no other.
supervise() {
	local code=133 lib
	lib=$(echo "$base"/usr/lib/*-linux-gnu)
	echo $$ >"$cgroup/supervisor/cgroup.procs"
	while [ $code = 133 ] && [ -e "$home/on" ]; do
		[ ! -d "$cgroup/os" ] || find "$cgroup/os" -depth -type d -delete
		mkdir "$cgroup/os"
		ip -n "$switch" link del "$machine" 2>/dev/null || true
		ip netns del "$netns" 2>/dev/null || true
		ip netns add "$netns"
		ip -n "$switch" link add "$machine" master br0 type veth peer name eth0 address "$mac" netns "$netns"
		[ -e "$home/unplugged" ] || ip -n "$switch" link set "$machine" up
		code=0
		(
			echo $BASHPID >"$cgroup/os/cgroup.procs"
			exec unshare --mount --cgroup --pid --fork --mount-proc sh -ec '
				mount -t cgroup2 cgroup2 /sys/fs/cgroup
				exec 9<"$0"; mount -t tmpfs tmpfs /run
				mount -t overlay overlay -o "$1" "$2"; shift 2
				"$@"; exit' "/run/netns/$netns" \
				"redirect_dir=on,lowerdir=$layer:$base,upperdir=$home/disk,workdir=$home/work" "$home/root" \
				"$lib"/ld-linux*.so.? --library-path "$lib:$lib/systemd" "$base/usr/bin/systemd-nspawn" \
				--boot --directory="$home/root" --machine="$machine" --register=no --keep-unit \
				--private-network --network-namespace-path=/proc/self/fd/9 --capability=CAP_IPC_LOCK \
				--system-call-filter=pidfd_getfd \
				--link-journal=no --resolv-conf=off --timezone=off --console=read-only --bind="$lab/shared:/mnt" \
				--rlimit=NOFILE="1024:$(ulimit -Hn)" --rlimit=MEMLOCK="$(ulimit -Hl | sed 's/unlimited/infinity/; s/[0-9]$/&K/')"
		) || code=$?
	done
	ip -n "$switch" link del "$machine"
}

switch_on() {
	! is_on || return 0
	mkdir -p "$cgroup/supervisor"
	touch "$home/on"
	setsid nsenter --net="/run/netns/$switch" "$0" "$machine" supervise </dev/null >>"$home/console" 2>&1 8>&- &
	until is_on; do
		[ $SECONDS -lt 60 ] || { echo "$machine does not start: see $home/console" >&2; exit 1; }
		sleep 0.05
	done
}

# switch_off takes the link down first, since a machine without power closes no connections.
# The end of the machine's PID 1 ends all its processes at once.
switch_off() {
	local pid
	rm -f "$home/on"
	while is_on; do
		[ $SECONDS -lt 60 ] || { echo "$machine does not end" >&2; exit 1; }
		ip -n "$switch" link set "$machine" down 2>/dev/null || true
		for pid in $(cat "$cgroup"/os/payload/{,init.scope/}cgroup.procs 2>/dev/null); do
			! grep -qsP '^NSpid:.*\t1$' "/proc/$pid/status" || kill -9 "$pid" 2>/dev/null || true
		done
		sleep 0.05
	done
}

# The lock keeps the BMC and the lab from switching at the same time.
case "${*:2}" in
"get power") if is_on; then echo power:1; else echo power:0; fi ;;
"set power 0") { flock 8; switch_off; } 8>"$home/lock" ;;
"set power 1") { flock 8; switch_on; } 8>"$home/lock" ;;
supervise) supervise ;;
*) exit 1 ;;
esac
