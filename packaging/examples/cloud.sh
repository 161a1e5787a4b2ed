#!/bin/sh
# Promote hook that moves a group's IPv4 addresses to this node through a cloud's API. As a health
# check, it verifies that they are still here. See docs/clouds.md.
#
#   hooks: {promote: {path: /etc/solevip/cloud.sh, args: [aws, db1=eni-0a1, db2=eni-0b2], timeout: 2m}}
#
# Run as: cloud.sh STAGE KIND NODE=TARGET... [ADDRESS...]
#
#   STAGE
#   promote    moves the addresses here: all of them, or none
#   compare    exits with 0 if they are here, with 3 if not, and with 1 if that is unknown
#   check      like compare, but also passes if the API fails or doesn't respond within 20 s
#
#   KIND       moves                            TARGET
#   aws        a secondary private address      the id of the network interface
#   aws-eip    an Elastic IP address            the interface's id, and +PRIVATE for each address
#   aws-route  the routes to an address         the id of the network interface
#   azure      a secondary IP configuration     RESOURCE_GROUP/NIC
#   gcp        an alias IP address of nic0      ZONE/INSTANCE
#   openstack  a floating IP address            the id of the port, and +PRIVATE for each address
#   hetzner    a floating IP address            the name or id of the server
#
# Without an ADDRESS, promote moves all of the group's addresses. It works even if the previous
# holder is down, and is safe to repeat. Put credentials and settings for the provider's command
# into cloud.env beside this file, as NAME=VALUE lines in shell syntax.
#
# Each kind has two functions. They run as conditions, where set -e has no effect, and return 1 with
# $reason if another attempt may work.
#
#   read_KIND TARGET  sets $rows to lines of ADDRESS TARGET PRIVATE DETAIL..., with None for a gap
#   move_KIND         makes one attempt to bring $addresses to $target
set -euf

say() { printf 'cloud.sh: %s\n' "$*" >&2; }

fail() {
	say "$@"
	exit 1
}

# call COMMAND... leaves the output in $out. After a failure $reason has the errors, in one line.
call() {
	out=$({ errors=$("$@" 2>&1 >&3 3>&- 9<&-) || {
		printf '\n%s\n' "$(printf '%s' "${errors:-$1 failed}" | tr -s '\n\t ' ' ' | sed 's/^ //')"
		exit 1
	}; } 3>&1) && return
	reason=$(printf '%s\n' "$out" | tail -n 1)
	say "$reason"
	return 1
}

# pick CONDITION FIELDS [OPTION...] prints from $rows with awk. CONDITION and FIELDS can use the
# variable "ours", which is true if the row belongs to one of $addresses.
pick() {
	condition=$1 fields=$2
	shift 2
	printf '%s\n' "$rows" | awk -v all=" $addresses " "$@" "{ ours = index(all, \" \" \$1 \" \") } NF && ($condition) { print $fields }"
}

# of ADDRESS FIELDS prints from the rows of one address.
of() { pick '$1 == a' "$2" -v a="$1"; }

# private_for ADDRESS prints the private address that the arguments give it, if any.
private_for() {
	echo "$addresses" | awk -v a="$1" -v p="$privates" '{ split(p, private); for (i = 1; i <= NF; i++) if ($i == a) print private[i] }'
}

# absent prints the addresses that $rows doesn't show at $target.
absent() {
	for a in $addresses; do
		[ -n "$(of "$a" '$1')" ] &&
			[ -z "$(pick '$1 == a && ($2 != t || p != "" && $3 != p)' '$1' -v a="$a" -v t="$target" -v p="$(private_for "$a")")" ] ||
			printf '%s ' "$a"
	done
}

# all_known fails with the given message if an address has no row. A missing row doesn't prove that
# the address has moved, because another account's credentials give the same result.
all_known() {
	for a in $addresses; do
		[ -n "$(of "$a" '$1')" ] || refuse "$a $*"
	done
}

# note_origins records from $rows where the addresses are, for put_back. The first record counts.
note_origins() {
	for a in $addresses; do
		case "$origins " in *" $a="*) continue ;; esac
		origin=$(pick '$1 == a && $2 != t && $2 != "None"' '$2 ($3 == "None" ? "" : "+" $3)' -v a="$a" -v t="$target" | head -n 1)
		[ -z "$origin" ] || origins="$origins $a=$origin"
	done
}

# AWS, OpenStack and Hetzner move an address in one step, so a refused move changes nothing. Reads
# from AWS can be stale, so the script writes even if the address already seems to be here.

ec2() { call aws ec2 "$@" --output text; }

# permitted ARGUMENT... makes a dry run, which always fails. Only a clear refusal counts.
permitted() {
	ec2 "$@" --dry-run 2>/dev/null || case $reason in *UnauthorizedOperation*) refuse "$reason" ;; esac
}

# each_write FUNCTION calls FUNCTION with each row of $addresses, and the command to write with. If
# there are several writes, it first makes a dry run of each.
each_write() {
	writes=$(pick ours '$1 "," $4')
	if [ "$(echo "$writes" | wc -l)" -gt 1 ] && [ -z "$origins" ] && [ -z "$returning" ]; then
		for write in $writes; do "$1" permitted "${write%,*}" "${write#*,}"; done
	fi
	note_origins
	for write in $writes; do "$1" ec2 "${write%,*}" "${write#*,}" || return; done
}

read_aws() {
	ec2 describe-network-interfaces --network-interface-ids "$1" \
		--query 'NetworkInterfaces[].PrivateIpAddresses[].[PrivateIpAddress, Primary]' || return
	rows=$out
	rows=$(pick 1 '$1, t, "None", $2' -v t="$1")
	answered "$1"
}

# answered TARGET fails if $rows is empty, because every machine has at least a row of its own.
answered() {
	[ -z "$rows" ] || return 0
	reason="the cloud's description of $1 is empty"
	return 1
}

move_aws() {
	ec2 assign-private-ip-addresses --network-interface-id "$target" --private-ip-addresses $addresses --allow-reassignment
}

read_aws_eip() {
	ec2 describe-addresses --query 'Addresses[].[PublicIp, NetworkInterfaceId, PrivateIpAddress, AllocationId]' || return
	rows=$out
	all_known "is no Elastic IP address of this account and region"
}

associate() {
	private=$(private_for "$2")
	[ -n "$private" ] || private=$(pick '$1 == a && $2 == t' '$3' -v a="$2" -v t="$target")
	"$1" associate-address --allocation-id "$3" --network-interface-id "$target" ${private:+--private-ip-address "$private"} --allow-reassociation
}

# A private address can have only one Elastic IP, and AWS silently replaces the previous one.
move_aws_eip() {
	own= primary=
	if read_aws "$target"; then # a simple setup may lack the permission for this read
		own=$(pick 1 '$1') primary=$(pick '$4 == "True"' '$1')
	fi
	read_aws_eip || return
	for address in $(absent); do
		private=$(private_for "$address")
		[ -z "$own" ] || has_private "${private:=$primary}" "$own"
		# While the primary address is unknown, any Elastic IP address of the interface may be on it.
		rival=$(pick '$1 != a && $2 == t && (p == "" || $3 == p)' '$1' -v a="$address" -v t="$target" -v p="$private")
		[ -z "$rival" ] || [ -n "$private" ] || return 1
		[ -z "$rival" ] || occupied "$address" $rival
	done
	each_write associate
}

# has_private ADDRESS TEXT fails unless ADDRESS is one of the words in TEXT.
has_private() { echo "$2" | grep -qwF "$1" || refuse "$target has no private address $1"; }

# occupied ADDRESS RIVAL
occupied() { refuse "$1 and $2 can't share a private address of $target; give each its own, as in $SOLEVIP_NODE=$target+PRIVATE"; }

read_aws_route() {
	ec2 describe-network-interfaces --network-interface-ids "$1" --query 'NetworkInterfaces[].[VpcId, SourceDestCheck]' || return
	vpc=${out%%[[:space:]]*} drops=${out##*[[:space:]]} routes=
	for address in $addresses; do
		ec2 describe-route-tables --filters "Name=vpc-id,Values=$vpc" "Name=route.destination-cidr-block,Values=$address/32" \
			--query "RouteTables[].['$address', Routes[?DestinationCidrBlock=='$address/32'] | [0].NetworkInterfaceId, 'None', RouteTableId]" || return
		[ -n "$out" ] || refuse "no route table of $vpc has a route to $address/32; create one in each table that clients use"
		routes=$(printf '%s\n' "$routes" "$out")
	done
	rows=$routes
}

replace_route() { "$1" replace-route --route-table-id "$3" --destination-cidr-block "$2/32" --network-interface-id "$target"; }

move_aws_route() {
	read_aws_route "$target" || return
	[ "$drops" != True ] || refuse "$target would drop the packets; turn its source/destination check off"
	each_write replace_route
}

read_openstack() {
	call openstack port show "$1" --format shell --column id --column fixed_ips || return
	port=$out
	id=$(echo "$port" | sed -n 's/^id="\(.*\)"$/\1/p')
	call openstack floating ip list --format value \
		--column 'Floating IP Address' --column 'Fixed IP Address' --column Port --column 'Floating Network' || return
	rows=$out
	rows=$(pick 1 '$1, ($3 == id ? t : $3), $2, $4' -v id="$id" -v t="$1")
	all_known "is no floating IP address of this project"
}

# A fixed address has one floating address of each external network.
move_openstack() {
	read_openstack "$target" || return
	wanted=$(absent)
	for address in $wanted; do
		private=$(private_for "$address")
		[ -z "$private" ] || has_private "$private" "$port"
		rival=$(pick '$1 != a && $4 == n && ($2 == t && (p == "" || $3 == p) || ours && p == "")' '$1' \
			-v a="$address" -v n="$(of "$address" '$4')" -v t="$target" -v p="$private")
		[ -z "$rival" ] || occupied "$address" $rival
	done
	note_origins
	for address in $wanted; do
		private=$(private_for "$address")
		call openstack floating ip set --port "$target" ${private:+--fixed-ip-address "$private"} "$address" || return
	done
}

# The list shows a server's name, or its id if hcloud could not look the name up.
read_hetzner() {
	call hcloud server describe "$1" --output 'format={{.ID}} {{.Name}}' || return
	server=$out
	call hcloud floating-ip list --output noheader --output columns=ip,server,id || return
	rows=$out
	rows=$(pick 1 '$1, (index(server, " " $2 " ") ? t : $2 == "-" ? "None" : $2), "None", $3' -v server=" $server " -v t="$1")
	all_known "is no floating IP address of this project"
}

move_hetzner() {
	read_hetzner "$target" || return
	note_origins
	for address in $(absent); do
		call hcloud floating-ip assign "$(of "$address" '$4')" "$target" || return
	done
}

# Azure and Google assign an address only if no other machine has it. A write replaces a machine's
# whole list of addresses, so the script reads the list just before each write. For these kinds,
# read_KIND also sets $subnet, and three more functions work from $rows:
#
#   rewrite_KIND          writes $target's list as it is
#   remove_KIND TARGET    removes $addresses
#   add_KIND ADDRESS...   adds them to $target

# move_between_lists LIMIT moves addresses on Azure and Google. LIMIT is a machine's maximum rows.
move_between_lists() {
	"read_$kind" "$target" || return
	wanted=$(absent) own_subnet=$subnet
	[ -n "$wanted" ] || return 0
	[ $(($(pick '!ours' '$1' | wc -l) + $(echo "$addresses" | wc -w))) -le "$1" ] || refuse "$target has no room for more addresses"
	# Neither has a dry run. A write that changes nothing shows that this node may write.
	[ -n "$writable" ] || "rewrite_$kind" || return
	writable=yes
	for other in $others; do
		# A machine that can't be read may have been deleted. If it has the address, the last step fails.
		"read_$kind" "$other" || continue
		[ -n "$(pick ours '$1')" ] || continue
		[ -z "$(pick 'ours && $4 == "primary"' '$1')" ] || refuse "the primary address of $other can't move"
		[ "$subnet" = "$own_subnet" ] || refuse "$target is not in the subnet of $other"
		note_origins
		"remove_$kind" "$other" || return
	done
	"read_$kind" "$target" || return
	wanted=$(absent)
	[ -z "$wanted" ] || "add_$kind" $wanted
}

# shared reports whether $rows has an address that another node may be removing at this moment. That
# node writes a list that it read earlier, and so would undo an addition.
shared() { [ -n "$(pick '!ours && $4 != "primary" && $1 !~ "/"' '$1')" ]; }

# ip_config VERB TARGET OPTION...
ip_config() {
	verb=$1 nic=$2
	shift 2
	call az network nic ip-config "$verb" --resource-group "${nic%%/*}" --nic-name "${nic#*/}" "$@"
}

# The details are: primary or secondary, name, subnet, application security groups. Releases of az
# spell the address field differently. promote ignores a failed IP configuration, because it may
# never have been created. The check accepts one, because any failed NIC update can leave that
# state.
read_azure() {
	[ -n "$logged_in" ] || call az account show 2>/dev/null || call az login --identity || return
	logged_in=yes
	ip_config list "$1" --output tsv --query "[].join(' ', [privateIPAddress || privateIpAddress || 'None', provisioningState || 'None',
		primary && 'primary' || 'secondary', name, subnet.id || 'None', join(' ', applicationSecurityGroups[].id || \`[]\`)])" || return
	rows=$out
	rows=$(pick '$2 = ($2 == "Failed" && stage == "promote" && t == target ? "None" : t) " None"' '$0' -v t="$1" -v target="$target" -v stage="$stage")
	subnet=$(pick '$4 == "primary"' 'tolower($6)')
	answered "$1"
}

rewrite_azure() { call az network nic update --resource-group "${target%%/*}" --name "${target#*/}"; }

remove_azure() {
	for name in $(pick ours '$5'); do ip_config delete "$1" --name "$name" || return; done
}

# All IP configurations of a NIC must be in the same application security groups.
add_azure() {
	groups=$(pick '$4 == "primary"' '$0' | cut -s -d ' ' -f 7-)
	! shared || settle=2 # az writes as soon as it has read
	for address; do
		name=$(of "$address" '$5')
		ip_config create "$target" --name "${name:-solevip-$address}" --private-ip-address "$address" \
			${groups:+--application-security-groups $groups} || return
	done
}

move_azure() { move_between_lists 256; }

# The details are: primary or secondary, and the alias as gcloud takes it, [RANGE:]ADDRESS/LENGTH.
read_gcp() {
	call gcloud compute instances describe "${1#*/}" --zone "${1%%/*}" --format json || return
	call aliases_as_rows "$1" "$out" || return
	rows=$out
	subnet=$(pick '$4 == "primary"' '$5')
	answered "$1"
}

aliases_as_rows() {
	printf '%s' "$2" | jq -r --arg t "$1" '.networkInterfaces[0] // empty | "\(.networkIP) \($t) None primary \(.subnetwork)", (.aliasIpRanges[]?
		| "\(.ipCidrRange | rtrimstr("/32")) \($t) None secondary \([.subnetworkRangeName // empty, .ipCidrRange] | join(":"))")'
}

# set_aliases TARGET ALIAS... replaces all that it has.
set_aliases() {
	instance=$1
	shift
	call gcloud compute instances network-interfaces update "${instance#*/}" --zone "${instance%%/*}" --quiet --aliases "$(echo "$@" | tr ' ' ';')"
}

rewrite_gcp() { set_aliases "$target" $(pick '$4 == "secondary"' '$5'); }

remove_gcp() {
	removed="$removed $(pick ours '$5')"
	set_aliases "$1" $(pick '$4 == "secondary" && !ours' '$5')
}

# An address stays in its original range. The duration of this write is used as an estimate of how
# long another node needs between its read and its write.
add_gcp() {
	list=$(pick '$4 == "secondary"' '$5')
	for address; do
		alias=${GCP_RANGE:+$GCP_RANGE:}$address/32
		for was in $removed; do [ "${was#*:}" != "$address/32" ] || alias=$was; done
		list="$list $alias"
	done
	began=$(date +%s) status=0
	set_aliases "$target" $list || status=1
	! shared || settle=$(($(date +%s) - began + 1))
	return $status
}

move_gcp() { move_between_lists 151; } # 150 aliases and the primary address

# The hooks of this node's groups take turns where their calls could disturb each other. The lock is
# on this file's directory, so it needs no place to write, and ends with the process.
lock() {
	case $kind in aws_eip | azure | gcp | hetzner) flock "$@" 9 ;; esac
}

# pause SECONDS lets the other groups work meanwhile.
pause() {
	[ "$1" -gt 0 ] || return 0
	lock --unlock
	sleep "$1"
}

# converge PAUSE... moves the addresses and reads them back, once after each pause, until they are
# at $target. The cloud's state counts, since a call that reported a failure may have worked.
converge() {
	for seconds; do
		pause "$seconds"
		lock --exclusive
		settle=0 failure=
		"move_$kind" || failure=$reason
		pause "$settle"
		if "read_$kind" "$target"; then
			missing=$(absent)
			[ -n "$missing" ] || return 0
			reason=${failure:-"the cloud accepted the move, but doesn't show ${missing}at $target"}
		elif [ -z "$failure" ]; then
			say "the cloud accepted the move, which could not be read back"
			return 0
		else
			reason=$failure
		fi
	done
	return 1
}

# put_back returns the addresses that left their machines, so that a failed promote changes nothing.
put_back() {
	for place in $(printf '%s\n' $origins | cut -d = -f 2 | sort -u); do
		(
			addresses=$(printf '%s\n' $origins | awk -F = -v place="$place" '$2 == place { printf "%s ", $1 }')
			others=$target returning=yes writable=yes
			aim_at "$place"
			"read_$kind" "$target" && [ -z "$(absent)" ] || converge 0 1 2
		) || say "putting the addresses back at $place failed"
	done
}

# refuse ends the script for a reason that no further attempt would change. The last line is the one
# that solevip shows.
refuse() {
	[ -n "$returning" ] || put_back
	fail "$@"
}

# aim_at TARGET[+PRIVATE...] sets $target and $privates.
aim_at() {
	target=$1 privates=
	case $kind:$1 in
	aws_eip:*+[0-9]*.* | openstack:*+[0-9]*.*) target=${1%%+*} privates=$(echo "${1#*+}" | tr + ' ') ;;
	esac
}

check_privates() {
	count=$(echo "$addresses" | wc -w)
	[ -n "$privates" ] || { [ "$kind" = aws_eip ] && [ "$count" -gt 1 ]; } || return 0
	[ "$(echo "$privates" | wc -w)" = "$count" ] && [ "$(printf '%s\n' $privates | sort -u | wc -l)" = "$count" ] ||
		fail "each of the $count addresses needs a private address of its own; write $SOLEVIP_NODE=$target+PRIVATE..."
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

[ $# -ge 3 ] || fail "usage: cloud.sh promote|compare|check KIND NODE=TARGET... [ADDRESS...]"
stage=$1 target= privates= others= addresses= origins= removed= returning= writable= logged_in=
shift
case $stage in
promote | compare | check) ;;
demote | post) exit 0 ;;
*) fail "unknown stage $stage" ;;
esac
case $1 in
aws | aws-eip | aws-route | azure | gcp | openstack | hetzner) kind=$(echo "$1" | tr - _) ;;
*) fail "unknown kind $1; write aws, aws-eip, aws-route, azure, gcp, openstack or hetzner" ;;
esac
[ -n "${SOLEVIP_NODE:-}" ] || fail "set SOLEVIP_NODE to the name of this node"
for word; do
	case $word in
	"$1") ;;
	"$SOLEVIP_NODE"=*) aim_at "${word#*=}" ;;
	*=*) others="$others ${word#*=}" ;;
	*) addresses="$addresses $word" ;;
	esac
done
[ -n "$target" ] || fail "no argument says where $SOLEVIP_NODE is in the cloud; add $SOLEVIP_NODE=TARGET"
words=${addresses:-${SOLEVIP_ADDRESSES:-}} addresses=
for word in $words; do
	case $word in *[!0-9./]*) fail "$word is no IPv4 address; list the addresses to move as arguments" ;; esac
	case "$addresses " in *" ${word%/*} "*) ;; *) addresses="$addresses ${word%/*}" ;; esac
done
[ -n "$addresses" ] || [ "${SOLEVIP_ADDRESSES+$stage}" != promote ] || exit 0 # a group without any
[ -n "$addresses" ] || fail "list the group's addresses as the last arguments"

# A failed check moves the group, so the check must pass when the API is down or slow.
if [ "$stage" = check ]; then
	timeout --signal KILL 20 /bin/sh "$0" compare "$@" && exit
	[ $? != 3 ] || exit 1
	say "the cloud's state is unknown, which counts as good"
	exit 0
fi

: "${HOME:=$(getent passwd "$(id -u)" | cut -d: -f6)}" # hooks get no HOME, where the commands keep their logins
export HOME
read_settings "$(dirname "$0")/cloud.env"
if [ "$stage" = compare ]; then
	privates= # the check may list the addresses in another order
	"read_$kind" "$target" || exit 1
	missing=$(absent)
	[ -n "$missing" ] || exit 0
	say "the cloud doesn't send ${missing}to $target"
	exit 3
fi
check_privates
exec 9<"$(dirname "$0")"
converge 0 1 2 3 4 || refuse "$reason"
