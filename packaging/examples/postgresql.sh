#!/bin/sh
# DEPRECATED: write "database: postgresql" in the group instead; see docs/databases.md.
# This hook still works, but a failover with it can lose committed transactions.
#
# Promote and demote hook for PostgreSQL 12 or later behind a solevip group. Runs as root, works as
# the server's user.
#
# WHAT IT DOES NOT PROMISE. Nothing records which server is complete:
# - When a primary dies, the writes that its standby had not received yet are lost.
# - A planned move loses nothing if the standby is connected: the old primary ends when the standby
#   has everything. If it is not connected, its writes since then are missing.
# - The check notices a standby that does not follow a primary that answers (no slot, wrong
#   password): a fault in "solevip status", and promote refuses. But when the link to the primary is
#   cut, that looks like a dead primary: watch pg_stat_replication, too.
# - A former primary does not follow the new one if it has writes that the new one never got. Its log
#   says "forked off". It needs pg_rewind, or a new copy; until then promote refuses it.
# - The same can happen to a server that was stopped just after it opened, because its promote hook
#   had run out of time. Only the check notices that.
#
#   hooks:
#     promote: {path: /etc/solevip/postgresql.sh, timeout: 60s}
#     demote: {path: /etc/solevip/postgresql.sh, timeout: 30s}
#   checks:
#     - {name: server, script: {path: /etc/solevip/postgresql.sh, args: [check]}, interval: 5s, fall: 3}
#
# IT NEEDS A DROP-IN on every member. Run "systemctl edit postgresql@15-main", and write:
#
#   [Service]
#   ExecStartPre=+/etc/solevip/postgresql.sh start
#
# With it a server always starts as a standby, and only promote opens it: so move the group before
# you restart a primary. Without it, promote leaves standby.signal with the primary, as earlier
# versions did, and warns in the system's log: a fenced machine still comes back as a standby, but
# a primary becomes read-only when any of its processes crashes.
#
# Each member follows whoever has the address: primary_conninfo = 'host=10.0.0.100 user=replicator
# ...', with wal_log_hints = on for pg_rewind.
#
# Safe to call twice; exit code 0 only when the server is what the stage says. The time-outs above
# are the limit: a hook that is killed has done no harm.
set -eu

# As Debian has them; edit them here. A second cluster needs a copy of this file.
PGDATA=${PGDATA:-/var/lib/postgresql/15/main}
PGBIN=${PGBIN:-/usr/lib/postgresql/15/bin}
PGUSER=${PGUSER:-postgres}
# Not "start": systemd may not have noticed yet that the server was stopped.
START=${START:-systemctl --no-block restart postgresql@15-main}
GROUP_FILE=${GROUP_FILE:-/run/solevip/groups/${SOLEVIP_GROUP:-}.json}

# The server looks for this file when it starts, and when it recovers from a crash of one of its
# processes. Missing: a primary. Empty: a standby. With text: a standby that may open at any moment.
signal=$PGDATA/standby.signal
# Has a line for each time that the check saw the server not follow a living primary.
missed=$PGDATA/solevip.missed

as() { (cd / && exec setpriv --reuid="$PGUSER" --regid="$(id -g "$PGUSER")" --init-groups "$@"); }
fail() {
	echo "$*" >&2
	exit 1
}

# Runs a client of this data directory's server, whose port and socket are in its pid file.
client() {
	{ read -r _ && read -r _ && read -r _ && read -r port && read -r socket; } \
		2>/dev/null <"$PGDATA/postmaster.pid" && as env PGHOST="$socket" PGPORT="$port" "$@"
}
ask() { client timeout --foreground 5 "$PGBIN/psql" -wXAtqd postgres -c "$1" 2>/dev/null; }
recovers() { ask 'SELECT pg_is_in_recovery()'; }

# The server's processes: they work in its data directory. (After a power cut its pid file may name
# somebody else's.)
processes() {
	for process in /proc/[0-9]*; do
		[ "$process/cwd" -ef "$PGDATA" ] || continue
		case $(cat "$process/comm") in
		postgres | postmaster) echo "${process#/proc/}" ;;
		esac
	done 2>/dev/null
}

# Makes the next start one as a standby that nobody asked to open.
standby() {
	as truncate -s 0 "$signal"
	as sync "$signal" "$PGDATA"
}

# Reports whether each start is one as a standby. If it isn't systemd that starts the server, let
# that run "postgresql.sh start" before, and write "true" here.
guarded() {
	systemctl show -p ExecStartPre "${START##* }" 2>/dev/null | grep -qF "/${0##*/} start ;"
}

# Where the server is while it applies what it received; nothing when it has applied all.
applying() {
	ask "SELECT pg_last_wal_replay_lsn()
		WHERE pg_last_wal_replay_lsn() IS DISTINCT FROM pg_last_wal_receive_lsn()
		AND current_setting('recovery_min_apply_delay') = '0'"
}

# Reports whether there was a later primary of whose log this server has nothing.
forked() {
	latest=$(ls "$PGDATA/pg_wal/" | sed -n 's/\.history$//p' | sort | tail -n 1)
	[ -n "$latest" ] && ! ls "$PGDATA/pg_wal/" | grep -q "^$latest................\$"
}

# Reports whether the server did not follow a living primary for half a minute.
incomplete() { [ "$(cat "$missed" 2>/dev/null | wc -l)" -ge 6 ]; }

# Reports whether a server answers where this one looks for its primary. Everybody may read a
# program's arguments, so they don't get the password.
primary_answers() {
	where=$(ask 'SHOW primary_conninfo' | grep -oE '\b(host|hostaddr|port) *= *[^ ]+') &&
		as "$PGBIN/pg_isready" -q -t 2 -d "$where"
}

case ${1:?usage: postgresql.sh start|promote|demote|check} in
start)
	[ -n "$(processes)" ] || standby
	;;
promote)
	# A machine that boots starts its server meanwhile.
	until state=$(recovers); do
		sleep 0.1
	done
	if [ "$state" = t ]; then
		! incomplete || fail "this standby is missing transactions of the last primary; to accept their loss: rm $missed"
		! forked || fail "a later primary has other writes: use pg_rewind, or make a new copy;" \
			"to accept the loss of its writes: pg_ctl promote"
		# As long as it only applies what it received, the next attempt can go on from there. If it
		# stands still, it is at the end, or a report is in its way.
		last=
		while at=$(applying) && [ -n "$at" ] && [ "$at" != "$last" ]; do
			echo "the standby is still replaying WAL, and is at $at"
			last=$at
			sleep 0.5
		done
		# A promotion can't be taken back: the server opens when it is ready, even if nobody waits
		# for it any more. So the note comes first, and demote stops the server.
		echo "asked to open" | as tee -a "$signal" >/dev/null
		as "$PGBIN/pg_ctl" -D "$PGDATA" promote -w -t 3600 >/dev/null
	fi
	[ "$(recovers)" = f ] || fail "the server was not promoted"
	if guarded; then
		as rm -f "$signal"
	else
		standby
		logger -p daemon.warning -t solevip "PostgreSQL starts without its drop-in: see $0" || true
	fi
	;;
demote)
	# Only a standby that nobody asked to open may run on. Any other server is stopped, whatever it
	# says of itself at this moment.
	if [ -e "$signal" ] && [ ! -s "$signal" ] && [ ! -e "$PGDATA/promote" ] && [ "$(recovers)" = t ]; then
		exit 0
	fi
	as touch "$signal" || true # a full disk is no reason to let it run
	if [ "${SOLEVIP_DEADLINE_MS:-0}" -gt 0 ]; then
		how="fast -t 3600" # there is time: its standbys get all that was written
	else
		how="immediate -t 2" # another node may be the primary: every moment counts
	fi
	[ -z "$(processes)" ] || as "$PGBIN/pg_ctl" -D "$PGDATA" stop -w -m $how >/dev/null || true
	while server=$(processes) && [ -n "$server" ]; do # it hangs
		kill -KILL $server 2>/dev/null || true
		# It counts as running until the system has cleared it away.
		as timeout 5 sh -c 'while "$0" -D "$1" status; do sleep 0.1; done' \
			"$PGBIN/pg_ctl" "$PGDATA" >/dev/null || true
	done
	standby
	$START || echo "demoted, but not started as a standby" >&2
	;;
check)
	# A promotion may end during the question, so this is read before it. If the daemon could not
	# replace its file, as the disk is full, the file is old.
	[ ! -e "$GROUP_FILE.new" ] || GROUP_FILE=/dev/null
	up=$(grep -s '"up": true' "$GROUP_FILE") || true
	state=$(recovers) || {
		# One whose clients have all connections refuses at once, and is healthy. 124: it hangs.
		[ $? != 124 ] && client "$PGBIN/pg_isready" -q -t 2 || fail "the server is not responding"
		exit 0
	}
	holder=$(sed -n 's/^ *"holder": "\(.*\)",$/\1/p' "$GROUP_FILE" 2>/dev/null) || true
	if [ "$state" = f ]; then
		[ -z "$holder" ] || [ "$holder" = "$SOLEVIP_NODE" ] ||
			fail "SECOND PRIMARY: this server accepts writes, but $holder has the VIP: run $0 demote"
		as rm -f "$missed"
	elif [ -n "$up" ]; then
		fail "the server is read-only, but has the VIP: was it restarted?"
	elif [ -n "$(ask "SELECT 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'
		AND latest_end_lsn - pg_last_wal_receive_lsn() < 1e7")" ]; then
		as rm -f "$missed"
	elif ! incomplete && primary_answers; then
		echo "not connected" | as tee -a "$missed" >/dev/null
	fi
	! incomplete || fail "the standby is not replicating from the primary, or is far behind: see the server's log"
	;;
*)
	fail "unknown stage $1"
	;;
esac
