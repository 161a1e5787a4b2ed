#!/bin/sh
# Fence device for virtual machines under libvirt, reached over ssh.
#
#   fencing: {db1: {levels: [[{script: {path: /etc/solevip/fence-virsh.sh, args: [hypervisor1, db1-domain]}}]]}}
#
# Usage: fence-virsh.sh HOST DOMAIN off|on|status
# Exit status 0 means success. For status, 0 means on, 2 means off, and anything else unknown.
# "off" also succeeds for a guest that is off already, as solevip requires.
#
# "off" runs "virsh destroy", because a guest could ignore a shutdown. A guest with a managed save
# image counts as on, and "off" discards the image. A guest that has migrated counts as unknown. The
# script can't see files from "virsh save", so never restore a guest from such a file.
set -eu
[ $# = 3 ] || { echo "usage: fence-virsh.sh HOST DOMAIN off|on|status" >&2; exit 1; } # not 2, which would mean off
host=$1 domain=$2 action=$3

# Without LC_ALL, virsh would answer in the locale that ssh forwards.
virsh() { ssh -o BatchMode=yes -o ConnectTimeout=3 "$host" env LC_ALL=C virsh --connect qemu:///system "$@"; }

case $action in
off)
	[ "$(virsh domstate "$domain")" = "shut off" ] || virsh destroy "$domain" >/dev/null
	virsh managedsave-remove "$domain" >/dev/null
	;;
on)
	virsh start "$domain" >/dev/null
	;;
status)
	# Only the literal answer counts: a host that can't be reached has not said "off".
	case $(virsh domstate "$domain" --reason) in
	"shut off (migrated)") # it runs on another host, and this one still knows its name
		echo "$domain has moved away from $host" >&2
		exit 1
		;;
	"shut off ("*)
		# A saved guest resumes with its VIPs up, and libvirt-guests resumes it when the host boots.
		saved=$(virsh dominfo "$domain" | sed -n 's/^Managed save: *//p')
		case $saved in no) exit 2 ;; yes) exit 0 ;; *) exit 1 ;; esac
		;;
	"running ("* | "paused ("* | "in shutdown ("* | "idle ("* | "pmsuspended ("*) exit 0 ;;
	*) exit 1 ;;
	esac
	;;
*)
	exit 1
	;;
esac
