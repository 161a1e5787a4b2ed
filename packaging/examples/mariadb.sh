#!/bin/sh
# DEPRECATED: write "database: mariadb" in the group instead; see docs/databases.md.
# This hook still works, but a failover with it can lose committed transactions.
#
# Promote and demote hook for a pair of MariaDB servers (10.6 or later) behind a solevip group.
#
# Nothing records which server has all commits. When the primary crashes, acknowledged commits that
# the replica has not received are lost. With semi-synchronous replication, this affects only
# commits made after rpl_semi_sync_master_timeout has expired. A crashed primary may return with
# rows that the new primary lacks, so rebuild it before you rely on it.
#
#   hooks:
#     promote: {path: /etc/solevip/mariadb.sh, args: [--defaults-extra-file=/etc/solevip/hook.cnf], timeout: 60s}
#     demote: {path: /etc/solevip/mariadb.sh, args: [--defaults-extra-file=/etc/solevip/hook.cnf], timeout: 40s}
#   checks:   # detects broken replication, and a read-only server that has the VIP
#     - name: replica
#       script: {path: /etc/solevip/mariadb.sh, args: [check, --defaults-extra-file=/etc/solevip/hook.cnf]}
#       interval: 5s
#       timeout: 40s
#
# Arguments after the stage are passed to the client, which must connect through the local socket.
# Add these settings to my.cnf on both servers, beside server_id and log_bin:
#
#   read_only = ON                                  # a server that starts is never writable by itself
#   log_slave_updates = ON
#   gtid_strict_mode = ON
#   slave_net_timeout = 10                          # seconds, after which a silent link counts as cut
#   rpl_semi_sync_slave_enabled = ON                # omit rpl_semi_sync_master_enabled, which the hook sets
#   rpl_semi_sync_master_wait_point = AFTER_SYNC
#
# Let each server replicate from the other, with master_use_gtid = slave_pos,
# master_heartbeat_period = 1 and master_connect_retry = 5. Clients must not have SUPER or READ_ONLY
# ADMIN. Give the hook's user these privileges on both servers:
#
#   GRANT CONNECTION ADMIN, PROCESS, READ_ONLY ADMIN, REPLICATION MASTER ADMIN, REPLICATION SLAVE ADMIN, SLAVE MONITOR ON *.* TO solevip@localhost;
#   GRANT ALL ON solevip.* TO solevip@localhost;
set -eu

stage=${1:?usage: mariadb.sh promote|demote|check [client options]}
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
	printf '%s\n' "SET SESSION lock_wait_timeout = 2; $query" | timeout --foreground -k 1 15 mariadb "$@" --connect-timeout=3 --batch
}
sql() { ask "$@" --skip-column-names; }

# closed is SQL that gives 1 on a read-only server, and 0 otherwise. From MariaDB 12 on, read_only is a
# word, and as a number every word is 0.
closed="CONCAT(@@global.read_only) NOT IN ('0', 'OFF')"

# look OPTIONS reads the server's state, and field NAME prints one value of it. Three values
# describe the last primary recorded in this server's data. last_epoch is its epoch, mine is true if
# it is this server, and complete is true if this server has its final write.
look() {
	[ -n "${known-}" ] ||
		known=$(sql "SELECT 1 FROM information_schema.tables WHERE table_schema = 'solevip' AND table_name = 'writer'" "$@") || return
	last="SELECT epoch AS last_epoch, server = @@server_id AS mine, closed OR server = @@server_id AS complete
	      FROM solevip.writer WHERE name = '$SOLEVIP_GROUP'"
	state=$(ask "SHOW SLAVE STATUS;
	             SELECT $closed AS closed, @@pid_file AS pid_file,
	                    @@rpl_semi_sync_slave_enabled AS answers, @@rpl_semi_sync_master_enabled AS waits;
	             SELECT variable_value AS beats FROM information_schema.global_status WHERE variable_name = 'Slave_received_heartbeats';
	             SELECT variable_value AS beat FROM information_schema.global_status WHERE variable_name = 'Slave_heartbeat_period';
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
	waited=$(($(now) - began)) why=$(field Last_IO_Error)
	case "$evidence $(field Slave_IO_Running) $(field Last_IO_Errno) $(field Slave_IO_State)" in
	*"  ")
		[ "$(field mine)" != 0 ] || refuse "another server took writes last, and this one is not its replica"
		;;
	power-off-verified\ Yes* | watchdog-assumed\ Yes* | operator-attested\ Yes*)
		was_connected "its end was not noticed yet"
		;;
	*" Yes "*)
		# The previous primary is up and read-only. Its heartbeats show that it has sent everything.
		if [ "$(field beat)" != 1.000 ]; then
			! applied "$@" || sql "STOP SLAVE; CHANGE MASTER TO master_heartbeat_period = 1; START SLAVE" "$@"
			return 1
		fi
		came="$(field Gtid_IO_Pos) $(field Read_Master_Log_Pos)" beats=$(field beats)
		if [ "$came" != "${before-}" ] || [ "$beats" -lt "$first" ]; then
			before=$came first=$beats
		fi
		[ "$beats" -ge $((first + 2)) ]
		;;
	*" Connecting "[02]*"econnect"*" after a failed master event read")
		# Replication was connected until the primary disappeared.
		was_connected "$why"
		case $evidence in
		power-off-verified | watchdog-assumed | operator-attested) return 0 ;;
		esac
		# The primary may be back while the receiver waits to retry. Reconnect once all is applied.
		applied "$@" || return 1
		lost=yes
		sql "STOP SLAVE IO_THREAD; START SLAVE IO_THREAD" "$@"
		return 1
		;;
	*" Connecting "[02]*)
		case "$lost $why" in
		yes*'(111 "'* | yes*'error: 104 "'*) return 0 ;; # the machine answers that no server listens there
		esac
		[ $waited -gt "$patience" ] || return 1
		# A node that released the group is still up, so the link must have failed.
		if [ "$lost" != yes ] || [ "$evidence" = released ]; then
			refuse "the receiver is not connected: ${why:-no answer}"
		fi
		;;
	*" Preparing "*)
		# The receiver has logged in, but not yet requested the log.
		[ $waited -gt "$patience" ] || return 1
		refuse "the receiver is not connected: ${why:-no answer}"
		;;
	*) refuse "the receiver is not connected: ${why:-it was stopped}" ;;
	esac
}

# applied reports whether all received transactions are applied. It compares positions, because
# workers may still be busy when the SQL thread "has read all".
applied() {
	[ -n "$(field Slave_SQL_Running)" ] || return 0
	reached="MASTER_GTID_WAIT('$(field Gtid_IO_Pos)', 1)"
	[ "$(field Using_Gtid)" != No ] || reached="MASTER_POS_WAIT('$(field Master_Log_File)', $(field Read_Master_Log_Pos), 1)"
	[ "$(sql "SELECT $reached >= 0" "$@")" != 1 ] || return 0
	[ "$(field Slave_SQL_Running)" != Yes ] || return 1
	refuse "the replica's applier does not run: $(field Last_SQL_Error)"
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
	clients=$(sql "SELECT CONCAT('KILL ', id, ';') FROM information_schema.processlist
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
	# While the master's side of semi-sync is on, the applier and this hook wait for an answer that never comes.
	[ "$(field waits)" = 0 ] || sql "SET GLOBAL rpl_semi_sync_master_enabled = OFF" "$@"
	# The previous primary no longer takes writes. If it is up, receive the rest of its log.
	began=$(now) first=0 lost=
	until { accepted || received "$@"; } && applied "$@"; do
		sleep 0.05
		until look "$@"; do
			sleep 0.1
		done
	done
	# The epoch is the fencing token: refuse to promote data that has seen a later epoch.
	seen=$(sql "$tables; SELECT COALESCE(MAX(epoch), 0) FROM solevip.epoch WHERE name = '$SOLEVIP_GROUP'" "$@")
	if [ "$seen" -gt "$SOLEVIP_EPOCH" ]; then
		echo "the data has seen epoch $seen of $SOLEVIP_GROUP, and this is $SOLEVIP_EPOCH" >&2
		exit 1
	fi
	sql "REPLACE INTO solevip.epoch VALUES ('$SOLEVIP_GROUP', $SOLEVIP_EPOCH); $(mark 0); STOP SLAVE IO_THREAD" "$@"
	cat "$(field pid_file)" >"$files.pid" 2>/dev/null || rm -f "$files.pid"
	[ "$(field answers)" = 0 ] || sql "SET GLOBAL rpl_semi_sync_master_enabled = ON" "$@"
	[ "$(sql "SET GLOBAL read_only = OFF; SELECT $closed" "$@")" = 0 ]
	rm -f "$files.accept-loss" "$files.seen" "$files.tries"
	: >"$files.open" || true
	;;
demote)
	# This stage is idempotent. Going read-only waits for running writes, so their clients are
	# disconnected after a moment.
	rm -f "$files.open"
	began=$(now) open=
	until answer=$(sql "SELECT IF($closed, '', 'took writes'); SET GLOBAL read_only = ON" "$@" 2>&1); do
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
	# No commit is waiting any more, so turning semi-sync off acknowledges nothing.
	sql "SET GLOBAL rpl_semi_sync_master_enabled = OFF" "$@"
	case $open$answer in
	yes* | *"took writes"*)
		sql "$tables; $(mark 1)" "$@" || true # without the mark the other server waits for heartbeats
		;;
	esac
	# The other node is the primary now: follow it again, from where this one's data ends.
	[ "$(sql "START SLAVE; SELECT $closed" "$@" --force 2>/dev/null)" = 1 ]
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
	case "$(field Slave_IO_Running) $(field Last_IO_Error)" in
	Yes* | *'(111 "'*) connected=$(now) alive=$connected ;; # or no server listens there, so none takes writes
	*) ! $solevip status "$SOLEVIP_GROUP" >/dev/null 2>&1 || alive=$(now) ;;
	esac
	echo "$connected $alive" >"$files.seen" || exit 0
	was_connected "$(field Last_IO_Error)"
	;;
*)
	echo "unknown stage $stage" >&2
	exit 1
	;;
esac
