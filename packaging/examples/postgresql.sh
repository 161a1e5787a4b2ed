#!/bin/sh
# DEPRECATED: write "database: postgresql" in the group instead; see docs/databases.md.
# This hook still works, but a failover with it can lose committed transactions.
#
# Promote and demote hook for PostgreSQL 12 or later. It starts as root, and runs PostgreSQL's
# programs as the server's user.
#
# LIMITS. Nothing records which server has all commits:
# - When the primary dies, writes that the standby has not received are lost.
# - A switchover loses nothing if the standby is connected. Otherwise it loses all writes since the
#   standby disconnected.
# - If the primary is reachable but the standby doesn't replicate (no slot, wrong password), the
#   check fails and promote refuses. A broken link looks like a dead primary, though, so also
#   monitor pg_stat_replication.
# - A previous primary can't rejoin if it has writes that the new primary lacks. Its log then says
#   "forked off". promote refuses that server until you run pg_rewind or rebuild it.
# - A server can also diverge if its promote hook timed out just as it became writable. Only the
#   check detects that case.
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
# With the drop-in, a server always starts as a standby, so switch over before you restart a
# primary. Without it, promote logs a warning and leaves standby.signal on the primary. A fenced
# machine then still returns as a standby, but the primary becomes read-only whenever one of its
# processes crashes.
#
# Let each member replicate from the VIP: primary_conninfo = 'host=10.0.0.100 user=replicator ...'.
# Set wal_log_hints = on for pg_rewind.
#
# The hook is safe to repeat, and safe to kill at its timeout. It exits with 0 only when the server
# has the requested role.
set -eu

# These defaults are Debian's. Edit them here, and use a copy of this file for a second cluster.
PGDATA=${PGDATA:-/var/lib/postgresql/15/main}
PGBIN=${PGBIN:-/usr/lib/postgresql/15/bin}
PGUSER=${PGUSER:-postgres}
# Not "start": systemd may not have noticed yet that the server was stopped.
START=${START:-systemctl --no-block restart postgresql@15-main}
GROUP_FILE=${GROUP_FILE:-/run/solevip/groups/${SOLEVIP_GROUP:-}.json}

# The server reads this file at startup and after a crash of one of its processes. The file is
# missing on a primary, and empty on a standby. This hook writes text into it before a promotion.
signal=$PGDATA/standby.signal
# The check adds a line here each time the primary is up but this server isn't replicating.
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

# Finds the server's processes by their working directory, because the pid file can be stale after a
# power cut.
processes() {
	for process in /proc/[0-9]*; do
		[ "$process/cwd" -ef "$PGDATA" ] || continue
		case $(cat "$process/comm") in
		postgres | postmaster) echo "${process#/proc/}" ;;
		esac
	done 2>/dev/null
}

# Makes the server start as a standby next time, with no promotion pending.
standby() {
	as truncate -s 0 "$signal"
	as sync "$signal" "$PGDATA"
}

# Reports whether the server always starts as a standby. Without systemd, let your start script run
# "postgresql.sh start" first, and replace this function's body with "true".
guarded() {
	systemctl show -p ExecStartPre "${START##* }" 2>/dev/null | grep -qF "/${0##*/} start ;"
}

# Prints the replay position while there is a backlog, and nothing once all WAL is replayed.
applying() {
	ask "SELECT pg_last_wal_replay_lsn()
		WHERE pg_last_wal_replay_lsn() IS DISTINCT FROM pg_last_wal_receive_lsn()
		AND current_setting('recovery_min_apply_delay') = '0'"
}

# Reports whether there is a newer timeline from which this server has no WAL.
forked() {
	latest=$(ls "$PGDATA/pg_wal/" | sed -n 's/\.history$//p' | sort | tail -n 1)
	[ -n "$latest" ] && ! ls "$PGDATA/pg_wal/" | grep -q "^$latest................\$"
}

# Reports whether this server failed to replicate from a running primary for half a minute.
incomplete() { [ "$(cat "$missed" 2>/dev/null | wc -l)" -ge 6 ]; }

# Reports whether the primary's address responds. The password is left out, because any user can
# read a program's arguments.
primary_answers() {
	where=$(ask 'SHOW primary_conninfo' | grep -oE '\b(host|hostaddr|port) *= *[^ ]+') &&
		as "$PGBIN/pg_isready" -q -t 2 -d "$where"
}

case ${1:?usage: postgresql.sh start|promote|demote|check} in
start)
	[ -n "$(processes)" ] || standby
	;;
promote)
	# After a boot, the server may still be starting.
	until state=$(recovers); do
		sleep 0.1
	done
	if [ "$state" = t ]; then
		! incomplete || fail "this standby is missing transactions of the last primary; to accept their loss: rm $missed"
		! forked || fail "a later primary has other writes: use pg_rewind, or make a new copy;" \
			"to accept the loss of its writes: pg_ctl promote"
		# Wait for replay before promoting, so that a timeout loses no progress. If replay stops
		# advancing, it has either finished or is blocked by a query.
		last=
		while at=$(applying) && [ -n "$at" ] && [ "$at" != "$last" ]; do
			echo "the standby is still replaying WAL, and is at $at"
			last=$at
			sleep 0.5
		done
		# A promotion can't be cancelled, and completes even if this hook is killed. Record it first, so
		# that demote knows to stop the server.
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
	# Only a standby with no pending promotion may keep running. Stop any other server, even if it
	# still reports that it is in recovery.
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
	# Read the group's file before the query, because a promotion may finish meanwhile. The file can be
	# stale if the daemon's disk is full.
	[ ! -e "$GROUP_FILE.new" ] || GROUP_FILE=/dev/null
	up=$(grep -s '"up": true' "$GROUP_FILE") || true
	state=$(recovers) || {
		# A server with no free connections refuses at once, and is healthy. Status 124 means a hang.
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
