#!/bin/sh
# Promote hook that has a cloud send a group's IPv4 addresses to this node. See docs/clouds.md.
#
#   hooks: {promote: {path: /etc/solevip/cloud.sh, args: [aws, db1=eni-0a1, db2=eni-0b2], timeout: 2m}}
#
# Run as: cloud.sh promote KIND NODE=TARGET... [ADDRESS...]
#
#   KIND       moves                            TARGET
#   aws        a secondary private address      the id of the network interface
#   aws-eip    an Elastic IP address            the same
#   aws-route  the routes to an address         the same
#   azure      a secondary IP configuration     RESOURCE_GROUP/NIC
#   gcp        an alias IP address of nic0      ZONE/INSTANCE
#   openstack  a floating IP address            the id of the port
#   hetzner    a floating IP address            the name or id of the server
#
# Without an ADDRESS it moves all of the group's. It needs no help from the former holder, and may
# be run again at any time. Settings and credentials for the provider's command are read from
# cloud.env beside this file, as lines of NAME=VALUE in the shell's syntax.
set -euf

fail() {
	echo "cloud.sh: $*" >&2
	exit 1
}

move_aws() {
	aws ec2 assign-private-ip-addresses --network-interface-id "$target" --private-ip-addresses "$1" --allow-reassignment
}

move_aws_eip() {
	id=$(aws ec2 describe-addresses --public-ips "$1" --query 'Addresses[0].AllocationId' --output text)
	aws ec2 associate-address --allocation-id "$id" --network-interface-id "$target" --allow-reassociation
}

move_aws_route() {
	vpc=$(aws ec2 describe-network-interfaces --network-interface-ids "$target" --query 'NetworkInterfaces[0].VpcId' --output text)
	tables=$(aws ec2 describe-route-tables --filters "Name=vpc-id,Values=$vpc" "Name=route.destination-cidr-block,Values=$1/32" \
		--query 'RouteTables[].RouteTableId' --output text)
	[ -n "$tables" ] || fail "no route table of $vpc has a route to $1/32; create one in each table that clients use"
	for table in $tables; do
		aws ec2 replace-route --route-table-id "$table" --destination-cidr-block "$1/32" --network-interface-id "$target"
	done
}

# ip_config VERB TARGET OPTION...
ip_config() {
	verb=$1 nic=$2
	shift 2
	az network nic ip-config "$verb" --resource-group "${nic%%/*}" --nic-name "${nic#*/}" "$@"
}

# Azure and Google give an address only to a machine if no other has it. A machine that can't be
# asked may have been deleted, so that is no failure: if it has the address, the last step fails.
move_azure() {
	az account show >/dev/null 2>&1 || az login --identity
	query="[?!primary && (privateIPAddress=='$1' || privateIpAddress=='$1')].name" # releases of az differ
	name=$(ip_config list "$target" --query "$query" --output tsv)
	[ -z "$name" ] || return 0
	for other in $others; do
		name=$(ip_config list "$other" --query "$query" --output tsv) || continue
		[ -z "$name" ] || ip_config delete "$other" --name "$name"
	done
	ip_config create "$target" --name "solevip-$1" --private-ip-address "$1"
}

# aliases TARGET prints a line for each, in the form that set_aliases takes: [RANGE:]ADDRESS/LENGTH.
aliases() {
	described=$(gcloud compute instances describe "${1#*/}" --zone "${1%%/*}" --format json) || return
	printf '%s' "$described" | jq -r '.networkInterfaces[0].aliasIpRanges[]? | [.subnetworkRangeName // empty, .ipCidrRange] | join(":")'
}

# set_aliases TARGET ALIAS... replaces all that it has.
set_aliases() {
	instance=$1
	shift
	gcloud compute instances network-interfaces update "${instance#*/}" --zone "${instance%%/*}" --quiet --aliases "$(echo "$@" | tr ' ' ';')"
}

move_gcp() {
	alias=${GCP_RANGE:+$GCP_RANGE:}$1/32
	own=$(aliases "$target")
	! echo "$own" | grep -qxF "$alias" || return 0
	for other in $others; do
		theirs=$(aliases "$other") || continue
		! echo "$theirs" | grep -qxF "$alias" || set_aliases "$other" $(echo "$theirs" | grep -vxF "$alias")
	done
	set_aliases "$target" $own "$alias"
}

move_openstack() {
	openstack floating ip set --port "$target" "$1"
}

move_hetzner() {
	all=$(hcloud floating-ip list --output noheader --output columns=id,ip)
	id=$(echo "$all" | awk -v address="$1" '$2 == address { print $1 }')
	[ -n "$id" ] || fail "$1 is no floating IP address of this project"
	hcloud floating-ip assign "$id" "$target"
}

# The file is run as a part of this script, and has secrets.
read_settings() {
	[ -e "$1" ] || return 0
	[ -n "$(find -L "$1" -type f -user "$(id -u)" ! -perm /077)" ] || fail "others may use $1; run chown $(id -un) $1 && chmod 600 $1"
	case $(od -An -N2 -tx1 "$1") in *"ff fe" | *"fe ff") fail "$1 is saved as UTF-16; save it as UTF-8" ;; esac
	set -a
	eval "$(sed '1s/^\xef\xbb\xbf//; s/\r$//' "$1")"
	set +a
}

[ $# -ge 3 ] || fail "usage: cloud.sh promote KIND NODE=TARGET... [ADDRESS...]"
stage=$1 kind=$2 target= others= addresses=
shift 2
case $stage in
promote) ;;
demote | post) exit 0 ;;
*) fail "unknown stage $stage" ;;
esac
case $kind in
aws | aws-eip | aws-route | azure | gcp | openstack | hetzner) ;;
*) fail "unknown kind $kind; write aws, aws-eip, aws-route, azure, gcp, openstack or hetzner" ;;
esac
for word; do
	case $word in
	"$SOLEVIP_NODE"=*) target=${word#*=} ;;
	*=*) others="$others ${word#*=}" ;;
	*) addresses="$addresses $word" ;;
	esac
done
[ -n "$target" ] || fail "no argument says where $SOLEVIP_NODE is in the cloud; add $SOLEVIP_NODE=TARGET"
for address in ${addresses:=$SOLEVIP_ADDRESSES}; do
	case $address in *[!0-9./]*) fail "$address is no IPv4 address; list the addresses to move as arguments" ;; esac
done

: "${HOME:=$(getent passwd "$(id -u)" | cut -d: -f6)}" # hooks get none, and the commands keep their logins there
export HOME
read_settings "$(dirname "$0")/cloud.env"
for address in $addresses; do
	"move_$(echo "$kind" | tr - _)" "${address%/*}" >/dev/null
done
