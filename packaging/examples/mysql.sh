#!/bin/sh
# DEPRECATED: write "database: mysql" in the group instead; see docs/databases.md.
# This hook still works, but a failover with it can lose committed transactions.
#
# Promote and demote hook for a pair of MySQL servers (8.0.26 or later) behind a solevip group; mariadb.sh is for MariaDB.
#
# What it does NOT promise: nothing records which server is complete. When the primary crashes, what the replica had not received yet is lost,
# though clients were told that it is committed. Semi-synchronous replication narrows this down to the time in which the primary goes on alone,
# after rpl_semi_sync_source_timeout. A crashed primary may come back with rows that the new one lacks: copy it anew before you rely on it.
#
#   hooks:
#     promote: {path: /etc/solevip/mysql.sh, args: [--defaults-extra-file=/etc/solevip/hook.cnf], timeout: 60s}
#     demote: {path: /etc/solevip/mysql.sh, args: [--defaults-extra-file=/etc/solevip/hook.cnf], timeout: 40s}
#   checks:   # notices a link that is cut while the primary lives, which a crash would hide, and a restarted server that has the address and is read-only
#     - name: replica
#       script: {path: /etc/solevip/mysql.sh, args: [check, --defaults-extra-file=/etc/solevip/hook.cnf]}
#       interval: 5s
#       timeout: 40s
#
# What follows the stage goes to the client, which must use the server's own socket. In my.cnf of both servers, beside server_id:
#
#   super_read_only = ON                    # a server that starts is never writable by itself
#   gtid_mode = ON
#   enforce_gtid_consistency = ON
#   replica_net_timeout = 10                # seconds, after which a silent link counts as cut
#   rpl_semi_sync_replica_enabled = ON      # with both semi-sync plugins. The hook switches the source's side on and off: leave it out here
#
# Each replicates from the other, with SOURCE_AUTO_POSITION = 1, SOURCE_HEARTBEAT_PERIOD = 1, SOURCE_CONNECT_RETRY = 5, SOURCE_RETRY_COUNT = 86400.
# Clients must not have CONNECTION_ADMIN or SUPER. The hook's user, on both:
#
#   GRANT CONNECTION_ADMIN, PROCESS, REPLICATION_SLAVE_ADMIN, SYSTEM_VARIABLES_ADMIN ON *.* TO solevip@localhost;
#   GRANT SELECT ON performance_schema.* TO solevip@localhost;
#   GRANT ALL ON solevip.* TO solevip@localhost;
set -eu

stage=${1:?usage: mysql.sh promote|demote|check [client options]}
shift
solevip=${SOLEVIP:-solevip}    # with --run-dir, if yours is not /run/solevip
patience=${PATIENCE:-10}       # seconds for a server to answer; more than the ttl, as a dead primary seems to live for so long
node=${SOLEVIP_NODE:-$(printf '%s' "$*" | cksum | cut -d' ' -f1)} # called by hand: one name for each server
files=${SOLEVIP_HOOK_FILES:-/run/solevip}/$SOLEVIP_GROUP.$node
mkdir -p "${files%/*}" || true

now() { read -r up _ </proc/uptime && echo "${up%.*}"; }

# ask STATEMENTS OPTIONS: ends within 16 s, and with the hook (--foreground). What waits for a lock gives up, also in the server.
ask() {
	query=$1
	shift
	printf '%s\n' "SET SESSION lock_wait_timeout = 2; $query" | timeout --foreground -k 1 15 mysql "$@" --connect-timeout=3 --batch
}
sql() { ask "$@" --skip-column-names; }

# look OPTIONS: reads the server's state. field NAME is a line of it; last_epoch, mine and complete are about
# the server that took writes last, as far as this one's data say: is it this one, or is at least its last word here?
look() {
	[ -n "${known-}" ] ||
		known=$(sql "SELECT 1 FROM information_schema.tables WHERE table_schema = 'solevip' AND table_name = 'writer'" "$@") || return
	last="SELECT epoch AS last_epoch, server = @@server_id AS mine, closed OR server = @@server_id AS complete
	      FROM solevip.writer WHERE name = '$SOLEVIP_GROUP'"
	state=$(ask "SELECT @@global.read_only AS closed, @@pid_file AS pid_file;
	             SELECT variable_name AS waits FROM performance_schema.global_variables
	             WHERE variable_name IN ('rpl_semi_sync_source_enabled', 'rpl_semi_sync_master_enabled');
	             SELECT variable_value = 'ON' AS answers FROM performance_schema.global_variables
	             WHERE variable_name IN ('rpl_semi_sync_replica_enabled', 'rpl_semi_sync_slave_enabled');
	             SELECT service_state AS receiver, last_error_number AS error, last_error_message AS why, count_received_heartbeats AS beats,
	                    SHA2(received_transaction_set, 256) AS came, GTID_SUBSET(received_transaction_set, @@global.gtid_executed) AS applied,
	                    last_error_timestamp > NOW() - INTERVAL 1 MINUTE AS lately
	             FROM performance_schema.replication_connection_status;
	             SELECT processlist_state AS doing FROM performance_schema.threads WHERE name LIKE 'thread/sql/%\\_io';
	             SELECT heartbeat_interval AS beat FROM performance_schema.replication_connection_configuration;
	             SELECT service_state AS applier FROM performance_schema.replication_applier_status;
	             ${known:+$last}" "$@" --vertical) || return
}
field() { printf '%s\n' "$state" | sed -n "s/^ *$1: //p"; }

# tables, and mark CLOSED: SQL that keeps in the data who took writes last, and whether that server is closed again.
tables="CREATE DATABASE IF NOT EXISTS solevip;
        CREATE TABLE IF NOT EXISTS solevip.epoch (name VARCHAR(64) PRIMARY KEY, epoch BIGINT UNSIGNED NOT NULL);
        CREATE TABLE IF NOT EXISTS solevip.writer (name VARCHAR(64) PRIMARY KEY, epoch BIGINT UNSIGNED NOT NULL,
                                                   server BIGINT UNSIGNED NOT NULL, closed TINYINT NOT NULL)"
mark() { echo "SET @me = @@server_id; REPLACE INTO solevip.writer VALUES ('$SOLEVIP_GROUP', $SOLEVIP_EPOCH, @me, $1)"; }

# accepted: has a person accepted a loss? For an hour only, or a forgotten file would accept one months later.
accepted() { [ -n "$(find "$files.accept-loss" -mmin -60 2>/dev/null)" ]; }

refuse() {
	! accepted || return 0
	echo "this replica can't be promoted: $*. To promote it within the next hour, and lose what only the other server has: touch $files.accept-loss" >&2
	exit 1
}

# was_connected WHY: refuses when the check has noted that the primary lived on after the receiver had lost it.
was_connected() {
	read -r connected alive 2>/dev/null <"$files.seen" || connected=0 alive=0
	[ $((alive - connected)) -le "$patience" ] || refuse "the primary lived $((alive - connected)) s longer than the link to it: ${1:-no answer}"
}

# received: has this server got all that it can get? 1: not yet. Refuses where something may be missing.
received() {
	# The epoch grows by one with each holder. With none between, this server wrote last, or has the last word of the server that did.
	last_epoch=$(field last_epoch)
	if [ "${last_epoch:-0}" -ge $((since - 1)) ] && [ "$(field complete)" = 1 ]; then
		return 0
	fi
	waited=$(($(now) - began)) why=$(field why)
	case "$evidence $(field receiver) $(field error) $(field doing) $why" in
	*"   ")
		[ "$(field mine)" != 0 ] || refuse "another server took writes last, and this one is not its replica"
		;;
	power-off-verified\ ON* | watchdog-assumed\ ON* | operator-attested\ ON*)
		was_connected "its end was not noticed yet"
		;;
	*" ON "*)
		# The former primary is up, and closed. It sends heartbeats when it has nothing else to send.
		if [ "$(field beat)" != 1.000 ]; then
			sql "STOP REPLICA IO_THREAD; CHANGE REPLICATION SOURCE TO SOURCE_HEARTBEAT_PERIOD = 1; START REPLICA IO_THREAD" "$@"
			return 1
		fi
		came=$(field came) beats=$(field beats)
		if [ "$came" != "${before-}" ] || [ "$beats" -lt "$first" ]; then
			before=$came first=$beats
		fi
		[ "$beats" -ge $((first + 2)) ]
		;;
	*" CONNECTING "[02]*"econnect"*" event read "* | *" OFF 2"*"rror reconnecting to "*)
		# It was connected, then the primary was gone.
		was_connected "$why"
		[ "$(field receiver)$(field lately)" != OFF0 ] || refuse "the receiver gave up more than a minute ago: $why"
		case $evidence in
		power-off-verified | watchdog-assumed | operator-attested) return 0 ;;
		esac
		# Its server may be up again, and the receiver in a pause. Once nothing is left to apply, have it try at once.
		applied "$@" || return 1
		lost=yes
		sql "STOP REPLICA IO_THREAD; START REPLICA IO_THREAD" "$@"
		return 1
		;;
	*" CONNECTING "[02]*)
		case "$lost $why" in
		yes*"(111)"* | yes*"error: 104"*) return 0 ;; # the machine answers that no server listens there
		esac
		[ $waited -gt "$patience" ] || return 1
		# After a release the machine is up, so a link that is dead was cut.
		if [ "$lost" != yes ] || [ "$evidence" = released ]; then
			refuse "the receiver is not connected: ${why:-no answer}"
		fi
		;;
	*) refuse "the receiver is not connected: ${why:-it was stopped}" ;;
	esac
}

# applied: is all applied that was received? Positions say so.
applied() {
	[ "$(field applied)" = 0 ] || return 0
	[ "$(field applier)" != ON ] || return 1
	refuse "the replica's applier does not run: $(sql "SELECT last_error_message
		FROM performance_schema.replication_applier_status_by_worker WHERE last_error_number <> 0 LIMIT 1" "$@")"
}

# runs [PID]: does this server process run; without an id, any? (A dead one that nobody waited for has no command line.)
runs() {
	for process in /proc/${1:-[0-9]*}; do
		if grep -qsxE 'mariadbd|mysqld' "$process/comm" && grep -qs . "$process/cmdline"; then
			return 0
		fi
	done
	return 1
}

# cut_off: ends the clients' connections, but none whose commit waits for the replica: ended, it would stay on this server alone.
cut_off() {
	clients=$(sql "SELECT CONCAT('KILL ', id, ';') FROM performance_schema.processlist
	               WHERE user NOT IN ('system user', 'event_scheduler') AND command NOT LIKE 'Binlog Dump%' AND id <> CONNECTION_ID()
	               AND COALESCE(state, '') NOT LIKE '%semi-sync ACK%'" "$@") || return
	sql "$clients" "$@" --force 2>/dev/null || true # some are gone already
}

case $stage in
promote)
	# A failed attempt uses up an epoch, and its own release hides why the former primary is harmless. Attempts in a row count as one.
	since=$SOLEVIP_EPOCH evidence=${SOLEVIP_EVIDENCE-}
	read -r first last why 2>/dev/null <"$files.tries" || last=
	case $last in
	"$SOLEVIP_EPOCH" | $((SOLEVIP_EPOCH - 1))) since=$first evidence=$why ;;
	esac
	echo "$since $SOLEVIP_EPOCH $evidence" >"$files.tries" || true
	# A machine that boots starts its server meanwhile. The hook's time-out is the limit.
	until sql "SELECT 1" "$@" >/dev/null 2>&1; do
		sleep 0.1
	done
	look "$@"
	if [ "$(field closed) $(field last_epoch) $(field mine)" = "0 $SOLEVIP_EPOCH 1" ]; then
		exit 0 # it was promoted before
	fi
	# While the source's side of semi-sync is on, this hook's own writes wait for an answer that may never come.
	waits=$(field waits)
	[ -z "$waits" ] || sql "SET GLOBAL $waits = OFF" "$@"
	# The former primary was proved harmless before this hook ran. If it is up, it still sends what it has: go on receiving until that is all.
	began=$(now) first=0 lost=
	until { accepted || received "$@"; } && applied "$@"; do
		sleep 0.05
		until look "$@"; do
			sleep 0.1
		done
	done
	# The epoch is the fencing token: data that has seen a later one must not be opened by this one.
	seen=$(sql "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'solevip' AND table_name = 'epoch'" "$@")
	[ "$seen" = 0 ] || seen=$(sql "SELECT COALESCE(MAX(epoch), 0) FROM solevip.epoch WHERE name = '$SOLEVIP_GROUP'" "$@")
	if [ "$seen" -gt "$SOLEVIP_EPOCH" ]; then
		echo "the data has seen epoch $seen of $SOLEVIP_GROUP, and this is $SOLEVIP_EPOCH" >&2
		exit 1
	fi
	# First for this hook alone, then for everybody.
	sql "SET GLOBAL read_only = ON; SET GLOBAL super_read_only = OFF;
	     $tables; REPLACE INTO solevip.epoch VALUES ('$SOLEVIP_GROUP', $SOLEVIP_EPOCH); $(mark 0); STOP REPLICA IO_THREAD" "$@"
	cat "$(field pid_file)" >"$files.pid" 2>/dev/null || rm -f "$files.pid"
	[ -z "$waits" ] || [ "$(field answers)" != 1 ] || sql "SET GLOBAL $waits = ON" "$@"
	[ "$(sql "SET GLOBAL read_only = OFF; SELECT @@global.read_only" "$@")" = 0 ]
	rm -f "$files.accept-loss" "$files.seen" "$files.tries"
	: >"$files.open" || true
	;;
demote)
	# Idempotent. To set super_read_only waits for writes that are under way: they get a moment, then their clients are cut off.
	rm -f "$files.open"
	began=$(now) open=
	until answer=$(sql "SELECT IF(@@global.read_only, '', 'took writes'); SET GLOBAL super_read_only = ON" "$@" 2>&1); do
		case $answer in
		*"took writes"*) open=yes ;;
		*"ERROR 2002 "*"(111"*) exit 0 ;; # a server's socket at which nobody listens: it is dead
		*"ERROR 2002 "*"(2"* | *"ERROR 2003 "*"(111"*) runs "$(cat "$files.pid" 2>/dev/null)" || exit 0 ;; # nor any process
		esac
		if [ "$(now)" -gt $((began + patience)) ]; then
			# It doesn't answer, or a commit waits for a replica that is gone. Rather no server than one that takes writes.
			if ! pid=$(cat "$files.pid" 2>/dev/null) || ! runs "$pid"; then
				echo "the server can't be demoted, and its process is not known: $answer" >&2
				exit 1
			fi
			echo "killed the server, because it could not be demoted: $answer" >&2
			kill -9 "$pid"
			while runs "$pid"; do
				sleep 0.1
			done
			exit 0
		fi
		cut_off "$@" 2>/dev/null || sleep 0.1
	done
	cut_off "$@"
	look "$@"
	# No commit waits any more, so nobody is told by this that something is safe.
	[ -z "$(field waits)" ] || sql "SET GLOBAL $(field waits) = OFF" "$@"
	case $open$answer in
	yes* | *"took writes"*)
		# Without the mark the other server waits for heartbeats.
		sql "SET GLOBAL super_read_only = OFF; $tables; $(mark 1)" "$@" || true
		sql "SET GLOBAL super_read_only = ON" "$@"
		;;
	esac
	# The other node is the primary now: follow it again, from where this one's data ends.
	[ "$(sql "START REPLICA; SELECT @@global.super_read_only" "$@" --force 2>/dev/null)" = 1 ]
	;;
check)
	# What may be wrong on both nodes at once is never bad here: nobody would have the address.
	look "$@" || exit 0 # whether the server answers is for another check
	if [ "$(field closed)" = 0 ]; then
		rm -f "$files.seen" # the primary receives nothing
		exit 0
	fi
	if [ -e "$files.open" ]; then
		echo "the server has restarted, and is read-only until the next promotion" >&2
		exit 1
	fi
	if ! read -r connected alive 2>/dev/null <"$files.seen"; then
		connected=$(now) alive=$connected
		command -v "${solevip%% *}" >/dev/null ||
			logger -st solevip "$solevip is not in the PATH, so this check of $SOLEVIP_GROUP does not notice a link that is cut" || true
	fi
	case "$(field receiver) $(field why)" in
	ON* | *"(111)"*) connected=$(now) alive=$connected ;; # or no server listens there, so none takes writes
	*) ! $solevip status "$SOLEVIP_GROUP" >/dev/null 2>&1 || alive=$(now) ;;
	esac
	echo "$connected $alive" >"$files.seen" || exit 0
	was_connected "$(field why)"
	;;
*)
	echo "unknown stage $stage" >&2
	exit 1
	;;
esac
