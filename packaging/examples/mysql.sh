#!/bin/sh
# DEPRECATED: write "database: mysql" in the group instead; see docs/databases.md.
# This hook still works, but a failover with it can lose committed transactions.
#
# Promote and demote hook for a pair of MySQL servers (8.0.26 or later) behind a solevip group; mariadb.sh is for MariaDB.
#
# Nothing records which server has all commits. When the primary crashes, acknowledged commits that
# the replica has not received are lost. With semi-synchronous replication, this affects only
# commits made after rpl_semi_sync_source_timeout has expired. A crashed primary may return with
# rows that the new primary lacks, so rebuild it before you rely on it.
#
#   hooks:
#     promote: {path: /etc/solevip/mysql.sh, args: [--defaults-extra-file=/etc/solevip/hook.cnf], timeout: 60s}
#     demote: {path: /etc/solevip/mysql.sh, args: [--defaults-extra-file=/etc/solevip/hook.cnf], timeout: 40s}
#   checks:   # detects broken replication, and a read-only server that has the VIP
#     - name: replica
#       script: {path: /etc/solevip/mysql.sh, args: [check, --defaults-extra-file=/etc/solevip/hook.cnf]}
#       interval: 5s
#       timeout: 40s
#
# Arguments after the stage are passed to the client, which must connect through the local socket.
# Add these settings to my.cnf on both servers, beside server_id:
#
#   super_read_only = ON                    # a server that starts is never writable by itself
#   gtid_mode = ON
#   enforce_gtid_consistency = ON
#   replica_net_timeout = 10                # seconds, after which a silent link counts as cut
#   rpl_semi_sync_replica_enabled = ON      # load both plugins; omit rpl_semi_sync_source_enabled, which the hook sets
#
# Let each server replicate from the other, with SOURCE_AUTO_POSITION = 1,
# SOURCE_HEARTBEAT_PERIOD = 1, SOURCE_CONNECT_RETRY = 5 and SOURCE_RETRY_COUNT = 86400. Clients must
# not have CONNECTION_ADMIN or SUPER. Give the hook's user these privileges on both servers:
#
#   GRANT CONNECTION_ADMIN, PROCESS, REPLICATION_SLAVE_ADMIN, SYSTEM_VARIABLES_ADMIN ON *.* TO solevip@localhost;
#   GRANT SELECT ON performance_schema.* TO solevip@localhost;
#   GRANT ALL ON solevip.* TO solevip@localhost;
set -eu

stage=${1:?usage: mysql.sh promote|demote|check [client options]}
shift
solevip=${SOLEVIP:-solevip}    # with --run-dir, if yours is not /run/solevip
patience=${PATIENCE:-12}       # seconds to wait for a server; keep it above the ttl, which is 10 on a VM
node=${SOLEVIP_NODE:-$(printf '%s' "$*" | cksum | cut -d' ' -f1)} # called by hand: one name for each server
files=${SOLEVIP_HOOK_FILES:-/run/solevip}/$SOLEVIP_GROUP.$node
mkdir -p "${files%/*}" || true

now() { read -r up _ </proc/uptime && echo "${up%.*}"; }

# ask STATEMENTS OPTIONS runs SQL for at most 16 s. With --foreground, the client dies with the
# hook. Lock waits also time out in the server.
ask() {
	query=$1
	shift
	printf '%s\n' "SET SESSION lock_wait_timeout = 2; $query" | timeout --foreground -k 1 15 mysql "$@" --connect-timeout=3 --batch
}
sql() { ask "$@" --skip-column-names; }

# look OPTIONS reads the server's state, and field NAME prints one value of it. Three values
# describe the last primary recorded in this server's data. last_epoch is its epoch, mine is true if
# it is this server, and complete is true if this server has its final write.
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

# tables and mark CLOSED are SQL that records the last primary, and whether it has been demoted.
tables="CREATE DATABASE IF NOT EXISTS solevip;
        CREATE TABLE IF NOT EXISTS solevip.epoch (name VARCHAR(64) PRIMARY KEY, epoch BIGINT UNSIGNED NOT NULL);
        CREATE TABLE IF NOT EXISTS solevip.writer (name VARCHAR(64) PRIMARY KEY, epoch BIGINT UNSIGNED NOT NULL,
                                                   server BIGINT UNSIGNED NOT NULL, closed TINYINT NOT NULL)"
mark() { echo "SET @me = @@server_id; REPLACE INTO solevip.writer VALUES ('$SOLEVIP_GROUP', $SOLEVIP_EPOCH, @me, $1)"; }

# accepted reports whether an operator has accepted data loss. The file expires after an hour, so
# that a forgotten one can't allow a later loss.
accepted() { [ -n "$(find "$files.accept-loss" -mmin -60 2>/dev/null)" ]; }

refuse() {
	! accepted || return 0
	echo "this replica can't be promoted: $*. To promote it within the next hour, and lose what only the other server has: touch $files.accept-loss" >&2
	exit 1
}

# was_connected WHY refuses if the check saw the primary running after replication had broken.
was_connected() {
	read -r connected alive 2>/dev/null <"$files.seen" || connected=0 alive=0
	[ $((alive - connected)) -le "$patience" ] || refuse "the primary lived $((alive - connected)) s longer than the link to it: ${1:-no answer}"
}

# received returns 0 when nothing more can be received, and 1 until then. It refuses the promotion
# if commits may be missing.
received() {
	# Each holder raises the epoch by one. If there was no holder in between, this server was the last
	# primary, or has that primary's final write.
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
		# The previous primary is up and read-only. Its heartbeats show that it has sent everything.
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
		# Replication was connected until the primary disappeared.
		was_connected "$why"
		[ "$(field receiver)$(field lately)" != OFF0 ] || refuse "the receiver gave up more than a minute ago: $why"
		case $evidence in
		power-off-verified | watchdog-assumed | operator-attested) return 0 ;;
		esac
		# The primary may be back while the receiver waits to retry. Reconnect once all is applied.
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
		# A node that released the group is still up, so the link must have failed.
		if [ "$lost" != yes ] || [ "$evidence" = released ]; then
			refuse "the receiver is not connected: ${why:-no answer}"
		fi
		;;
	*) refuse "the receiver is not connected: ${why:-it was stopped}" ;;
	esac
}

# applied reports whether all received transactions are applied.
applied() {
	[ "$(field applied)" = 0 ] || return 0
	[ "$(field applier)" != ON ] || return 1
	refuse "the replica's applier does not run: $(sql "SELECT last_error_message
		FROM performance_schema.replication_applier_status_by_worker WHERE last_error_number <> 0 LIMIT 1" "$@")"
}

# runs [PID] reports whether that server process is running, or any server if PID is omitted. A
# zombie has no command line, so it doesn't count.
runs() {
	for process in /proc/${1:-[0-9]*}; do
		if grep -qsxE 'mariadbd|mysqld' "$process/comm" && grep -qs . "$process/cmdline"; then
			return 0
		fi
	done
	return 1
}

# cut_off kills the clients' connections. It spares commits that wait for the replica, because a
# killed commit would exist only on this server.
cut_off() {
	clients=$(sql "SELECT CONCAT('KILL ', id, ';') FROM performance_schema.processlist
	               WHERE user NOT IN ('system user', 'event_scheduler') AND command NOT LIKE 'Binlog Dump%' AND id <> CONNECTION_ID()
	               AND COALESCE(state, '') NOT LIKE '%semi-sync ACK%'" "$@") || return
	sql "$clients" "$@" --force 2>/dev/null || true # some are gone already
}

case $stage in
promote)
	# Treat consecutive attempts as one. Each failed attempt uses up an epoch, and its release replaces
	# the evidence about the previous primary.
	since=$SOLEVIP_EPOCH evidence=${SOLEVIP_EVIDENCE-}
	read -r first last why 2>/dev/null <"$files.tries" || last=
	case $last in
	"$SOLEVIP_EPOCH" | $((SOLEVIP_EPOCH - 1))) since=$first evidence=$why ;;
	esac
	echo "$since $SOLEVIP_EPOCH $evidence" >"$files.tries" || true
	# After a boot, the server may still be starting. Wait until the hook times out.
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
	# The previous primary no longer takes writes. If it is up, receive the rest of its log.
	began=$(now) first=0 lost=
	until { accepted || received "$@"; } && applied "$@"; do
		sleep 0.05
		until look "$@"; do
			sleep 0.1
		done
	done
	# The epoch is the fencing token: refuse to promote data that has seen a later epoch.
	seen=$(sql "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'solevip' AND table_name = 'epoch'" "$@")
	[ "$seen" = 0 ] || seen=$(sql "SELECT COALESCE(MAX(epoch), 0) FROM solevip.epoch WHERE name = '$SOLEVIP_GROUP'" "$@")
	if [ "$seen" -gt "$SOLEVIP_EPOCH" ]; then
		echo "the data has seen epoch $seen of $SOLEVIP_GROUP, and this is $SOLEVIP_EPOCH" >&2
		exit 1
	fi
	# Allow writes by this hook first, and by clients afterwards.
	sql "SET GLOBAL read_only = ON; SET GLOBAL super_read_only = OFF;
	     $tables; REPLACE INTO solevip.epoch VALUES ('$SOLEVIP_GROUP', $SOLEVIP_EPOCH); $(mark 0); STOP REPLICA IO_THREAD" "$@"
	cat "$(field pid_file)" >"$files.pid" 2>/dev/null || rm -f "$files.pid"
	[ -z "$waits" ] || [ "$(field answers)" != 1 ] || sql "SET GLOBAL $waits = ON" "$@"
	[ "$(sql "SET GLOBAL read_only = OFF; SELECT @@global.read_only" "$@")" = 0 ]
	rm -f "$files.accept-loss" "$files.seen" "$files.tries"
	: >"$files.open" || true
	;;
demote)
	# This stage is idempotent. Going read-only waits for running writes, so their clients are
	# disconnected after a moment.
	rm -f "$files.open"
	began=$(now) open=
	until answer=$(sql "SELECT IF(@@global.read_only, '', 'took writes'); SET GLOBAL super_read_only = ON" "$@" 2>&1); do
		case $answer in
		*"took writes"*) open=yes ;;
		*"ERROR 2002 "*"(111"*) exit 0 ;; # a server's socket at which nobody listens: it is dead
		*"ERROR 2002 "*"(2"* | *"ERROR 2003 "*"(111"*) runs "$(cat "$files.pid" 2>/dev/null)" || exit 0 ;; # nor any process
		esac
		if [ "$(now)" -gt $((began + patience)) ]; then
			# The server hangs, or a commit waits for a lost replica. Kill the server to stop its writes.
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
	# No commit is waiting any more, so turning semi-sync off acknowledges nothing.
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
	# Never fail for a fault that both nodes could have at once, or the VIP would go down.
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
