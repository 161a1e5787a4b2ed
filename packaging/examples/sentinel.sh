#!/bin/sh
# Health check that passes on the Redis master that a majority of Sentinels name; see
# docs/recipes.md. Asking only the local Redis or Sentinel is not enough, because both still name
# the previous master after a network partition or a reboot.
#
# Run as: sentinel.sh MASTER-NAME SENTINEL...
#
# List every Sentinel, as an IPv4 address or a host name, with :PORT if that isn't 26379. The
# Sentinels must know Redis by an IP address of its machine. Redis's password, if it has one, is in
# redis.pass beside this script. The Sentinels have the same password, or none.
#
# The exit status is 0 on the master, 10 on a healthy replica, and 1 otherwise. A replica must
# listen on 127.0.0.1 at the master's port. Give the check "follows: Sentinel", so that solevip
# doesn't report status 10 as a fault.
set -eu
[ $# -ge 2 ] || { echo "usage: sentinel.sh MASTER-NAME SENTINEL..."; exit 2; }
name=$1
shift

bad() {
	echo "$*"
	exit 1
}

command -v redis-cli >/dev/null || bad "redis-cli is not installed"
password=$(dirname "$0")/redis.pass
if [ -e "$password" ]; then
	REDISCLI_AUTH=$(cat "$password")
	export REDISCLI_AUTH
fi

# vote prints "ADDRESS PORT" of the master that one Sentinel names, or nothing.
vote() {
	case $1 in *:*) port=${1##*:} ;; *) port=26379 ;; esac
	timeout 1 redis-cli -h "${1%:*}" -p "$port" sentinel get-master-addr-by-name "$name" 2>/dev/null |
		paste -s -d ' ' | grep -Ex '[^ ]+ [0-9]+'
}

# Ask all Sentinels in parallel, so that unreachable ones cost only one second in total.
read -r votes address port <<END
$({ for sentinel; do vote "$sentinel" & done; wait; } | sort | uniq -c | sort -rn)
END
[ $((2 * ${votes:-0})) -gt $# ] || bad "only ${votes:-0} of $# Sentinels agree on a master for $name"

if [ -z "$(ip -o address show to "$address")" ]; then
	info=$(timeout 1 redis-cli -p "$port" info replication 2>&1 | tr -d '\r')
	has() { echo "$info" | grep -Eqx "$1"; }
	has 'role:.*' || bad "Redis on port $port is not responding: $(echo "${info:-timeout}" | head -n 1)"
	has role:slave || bad "Redis is not a replica, and the Sentinels name $address as the master"
	! has slave_priority:0 || bad "Redis has replica-priority 0, so Sentinel never promotes it"
	# The link is also down during every failover, so allow it a minute.
	has 'master_link_status:up|master_link_down_since_seconds:[1-5]?[0-9]' || bad "Redis is not replicating from $address"
	echo "the master is $address"
	exit 10
fi

role=$(timeout 1 redis-cli -h "$address" -p "$port" role 2>&1 | head -n 1)
[ "$role" = master ] || bad "the Sentinels name this node, but Redis answers: ${role:-nothing}"
