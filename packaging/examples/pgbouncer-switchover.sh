#!/bin/bash
# A switchover behind PgBouncer in which clients wait and get no errors; see docs/clients.md.
#
# PgBouncer never ends a pause by itself, so the script runs as two processes. The one that you
# start only supervises. The worker has a session of its own, ignores signals and never writes to
# the terminal, so nothing that happens to the supervisor keeps it from resuming the pools. If the
# worker is killed, the supervisor resumes them.
set -u

usage() {
	cat <<'END'
Usage: pgbouncer-switchover.sh GROUP --pool HOST[:PORT] --database NAME [OPTION]...

Checks that GROUP can move, pauses the databases in PgBouncer, runs "solevip switchover", and
resumes the databases whatever the result. Run it as root on a member. It needs psql 11 or later.

  --pool HOST[:PORT]       a PgBouncer: host, [IPv6 address] or socket directory (default port 6432)
  --database NAME          a database to pause in every pool, by PgBouncer's name for it
  --user NAME              one of PgBouncer's admin_users (default: $PGUSER, or pgbouncer)
  --pause-timeout N        seconds to wait for open transactions (default 5)
  --switchover-timeout N   seconds to wait for solevip (default 90)
  --resume-timeout N       seconds to keep trying RESUME (default 30)
  --settle N               seconds to stay paused after the move, for a load balancer (default 0)
  --dry-run                only check the group and the pools
  --to NODE, --force, --run-dir DIR    passed to solevip switchover

Repeat --pool and --database as needed. The password comes from ~/.pgpass, $PGPASSFILE or
$PGPASSWORD. $SOLEVIP and $PSQL name the programs if they are not in PATH.

Exit status:
  0  the switchover or the dry run succeeded
  1  a check failed; nothing was paused or moved
  2  wrong usage
  3  PAUSE failed or timed out; nothing was moved, and the pools are resumed
  4  the switchover failed, or its result is unknown; the pools are resumed
  5  A POOL MAY STILL BE PAUSED; the message has the command that resumes it
  6  interrupted before the switchover; nothing was moved, and the pools are resumed
END
}

say() { [ -z "$*" ] || printf '%s\n' "$*" >&2 || true; }

fail() {
	say "error: $2"
	exit "$1"
}

parse_arguments() {
	group='' pools=() databases=() flags=() user=${PGUSER:-pgbouncer} dry_run=false
	pause_timeout=5 switchover_timeout=90 resume_timeout=30 settle=0
	while [ $# -gt 0 ]; do
		case $1 in --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;; esac
		case $1 in
		-h | --help) usage; exit 0 ;;
		--dry-run) dry_run=true ;;
		--force) flags+=("$1") ;;
		-*) parse_option "$1" "${2-}"; shift ;;
		*) [ -z "$group" ] || fail 2 "name only one group; see --help"; group=$1 ;;
		esac
		shift
	done
	[[ $group && ${pools[*]} && ${databases[*]} ]] || fail 2 "GROUP, --pool and --database are required; see --help"
}

parse_option() {
	local valid='^[^-"[:cntrl:]][^"[:cntrl:]]*$' seconds='^[1-9][0-9]{0,4}$'
	case $1 in
	--pool) pools+=("$2") ;;
	--database) databases+=("$2") ;;
	--user) user=$2 ;;
	--to | --run-dir) flags+=("$1" "$2") ;;
	--pause-timeout) pause_timeout=$2 valid=$seconds ;;
	--switchover-timeout) switchover_timeout=$2 valid=$seconds ;;
	--resume-timeout) resume_timeout=$2 valid=$seconds ;;
	--settle) settle=$2 valid="^0\$|$seconds" ;;
	*) fail 2 "unknown option $1; see --help" ;;
	esac
	[[ $2 =~ $valid ]] || fail 2 "the value of $1 is missing or invalid; see --help"
}

# A target is one database in one pool. Its number is the index of these arrays.
list_targets() {
	host=() port=() database=() label=()
	local pool name address='^(\[([^]]+)\]|([^]:=,[]+))(:([0-9]+))?$'
	for pool in "${pools[@]}"; do
		[[ $pool =~ $address ]] || fail 2 "--pool takes HOST[:PORT]; see --help"
		for name in "${databases[@]}"; do
			host+=("${BASH_REMATCH[2]}${BASH_REMATCH[3]}") port+=("${BASH_REMATCH[5]:-6432}")
			database+=("$name") label+=("$name at $pool")
		done
	done
}

# read_clock sets now, in hundredths of a second. Setting the date does not change it.
read_clock() {
	read -r now _ </proc/uptime
	now=$((10#${now/./}))
}

# allow SECONDS sets the deadline for the replies that follow.
allow() {
	read_clock
	deadline=$((now + $1 * 100))
}

# The worker's standard input ends when the supervisor gets a signal or dies.
stop_if_interrupted() {
	if $interruptible && read -r -t 0; then fail 6 "interrupted; nothing was moved"; fi
}

# connect SESSION TARGET starts a psql that stays connected to PgBouncer's console.
connect() {
	local fifo=$dir/$BASHPID.$((++connections)) to from
	mkfifo "$fifo.in" "$fifo.out" || return 1
	PGAPPNAME=${dir##*/}.$1. "$psql" -XAqw -F $'\t' -h "${host[$2]}" -p "${port[$2]}" -U "$user" -d pgbouncer \
		<"$fifo.in" >"$fifo.out" 2>&1 &
	pid[$1]=$!
	disown
	exec {to}>"$fifo.in" {from}<"$fifo.out"
	input[$1]=$to output[$1]=$from
}

disconnect() {
	[ -z "${pid[$1]-}" ] || kill -KILL "${pid[$1]}" 2>/dev/null
	pid[$1]=''
}

send() { printf '%s;\n\\echo failed: :ERROR\n' "$2" 2>/dev/null 1>&"${input[$1]}"; }

# receive SESSION sets reply. It returns 1 after an error, and 2 at the deadline.
receive() {
	local line
	reply=''
	while :; do
		until read -r -t 0 -u "${output[$1]}"; do
			stop_if_interrupted
			read_clock
			((now < deadline)) || { reply='no reply in time'; return 2; }
			sleep 0.01
		done
		IFS= read -r -u "${output[$1]}" line || { pid[$1]=''; return 1; }
		case $line in
		'failed: false') return 0 ;;
		'failed: true') return 1 ;;
		esac
		reply+=${reply:+$'\n'}$line
	done
}

ask() {
	send "$1" "$2"
	receive "$1"
}

# cell ROW COLUMN prints a value of the table in reply. Columns differ between PgBouncer's versions.
cell() {
	row=$1 awk -F '\t' -v name="$2" '
		column && $1 "" == ENVIRON["row"] { print $column }
		!column { for (i = 1; i <= NF; i++) if ($i == name) column = i }' <<<"$reply"
}

# switchover captures solevip's output in a file, because a closed pipe would kill solevip.
switchover() {
	local status
	{ timeout -s KILL "$switchover_timeout" "$solevip" switchover "$group" "${flags[@]}" "$@" </dev/null >"$dir/solevip" 2>&1; } 2>/dev/null
	status=$?
	say "$(<"$dir/solevip")"
	[ $status != 137 ] || say "solevip did not finish within $switchover_timeout s"
	return $status
}

# check_pool TARGET also opens a spare session, for the RESUME after a PAUSE that hangs. A later
# login could fail, for example if its auth_query needs the paused database.
check_pool() {
	local name=${label[$1]}
	allow 10
	{ connect "main$1" "$1" && connect "spare$1" "$1" && ask "spare$1" 'SHOW CONFIG'; } || fail 1 "can't check $name: $reply"
	[[ ${host[$1]} == [/@]* || $(cell so_reuseport value) != 1 ]] ||
		fail 1 "$name has so_reuseport, so RESUME could reach another process; name each process by its socket directory"
	ask "main$1" 'RESUME pgbouncer' # changes nothing, because the console is never paused
	[[ $reply == *'not paused'* ]] || fail 1 "$user can't pause $name: $reply"
	ask "main$1" 'SHOW DATABASES' || fail 1 "can't check $name: $reply"
	case $(cell "${database[$1]}" paused) in
	0) ;;
	'') fail 1 "SHOW DATABASES does not list $name" ;;
	*) fail 1 "$name is already paused, and stays paused; resume it, or leave it out" ;;
	esac
}

pause_all() {
	local t
	allow "$pause_timeout"
	for t in "${!label[@]}"; do send "main$t" "PAUSE \"${database[t]}\""; done
	for t in "${!label[@]}"; do
		receive "main$t"
		case $? in
		0) paused[t]=yes; say "paused ${label[t]}" ;;
		1) fail 3 "can't pause ${label[t]}: $reply" ;;
		2) fail 3 "${label[t]} did not pause within $pause_timeout s; look for a long transaction or session pooling" ;;
		esac
	done
}

# try_resume SESSION TARGET succeeds only if PgBouncer then shows that the database is not paused.
# It sets pending if the session works, but must try again.
try_resume() {
	local clients='' refusal
	pending=false
	allow 5
	if [ -z "${paused[$2]-}" ]; then
		# An unanswered PAUSE can still arrive for as long as PgBouncer has its connection.
		ask "$1" 'SHOW CLIENTS' || return 1
		clients=$reply
	fi
	ask "$1" "RESUME \"${database[$2]}\""
	[[ $? != 2 && ${pid[$1]} ]] || return 1
	refusal=$reply
	ask "$1" 'SHOW DATABASES' || return 1
	[ "$(cell "${database[$2]}" paused)" != 1 ] || { reply=$refusal; return 1; }
	[[ $clients != *"${dir##*/}.main$2."* ]] || pending=true reply='the PAUSE command may still arrive'
	! $pending
}

resume() {
	local session=main$1 pending=false give_up alarm
	[ -n "${paused[$1]-}" ] || session=spare$1
	allow "$resume_timeout"
	give_up=$deadline
	until { [ -n "${pid[$session]-}" ] || connect "$session" "$1"; } && try_resume "$session" "$1"; do
		$pending || disconnect "$session"
		read_clock
		if ((now >= give_up)); then
			disconnect "$session"
			printf -v alarm '*** RESUME FAILED: %s MAY STILL BE PAUSED, AND ITS CLIENTS WAIT ***\n%s\nRun this now:\n  %q -h %q -p %q -U %q -d pgbouncer -c %s' \
				"${label[$1]}" "$reply" "$psql" "${host[$1]}" "${port[$1]}" "$user" "'RESUME \"${database[$1]//\'/\'\\\'\'}\"'"
			say "$alarm"
			timeout -s KILL 5 logger -p user.crit -t pgbouncer-switchover <<<"$alarm" 2>/dev/null
			return 1
		fi
		sleep 0.5
	done
	disconnect "$session"
	if [ -n "${paused[$1]-}" ]; then say "resumed ${label[$1]}"; else say "withdrew the PAUSE of ${label[$1]}"; fi
}

# finish resumes all targets at once, so that an unreachable pool delays no other.
# It runs as a trap, in which a bare "return" would not pass a failure on.
finish() {
	local status=$? t session job jobs=()
	interruptible=false
	if [ -e "$dir/pausing" ]; then
		for t in "${!label[@]}"; do
			[ -n "${paused[t]-}" ] || disconnect "main$t"
			resume "$t" &
			jobs+=($!)
		done
		for job in "${jobs[@]}"; do wait "$job" || status=5; done
	fi
	for session in "${!pid[@]}"; do disconnect "$session"; done
	rm -rf "$dir"
	exit "$status"
}

work() {
	local t
	interruptible=true
	trap finish EXIT
	switchover --dry-run || fail 1 "$group can't be moved now; nothing was paused"
	for t in "${!label[@]}"; do check_pool "$t"; done
	if $dry_run; then
		printf 'would pause %s\n' "${label[@]}" >&2
		exit 0
	fi
	stop_if_interrupted
	: >"$dir/pausing" || exit 1
	pause_all
	stop_if_interrupted
	# An interruption now waits for the move, because a RESUME in the middle of it causes errors.
	switchover || fail 4 "the switchover was not confirmed; run solevip status to see where $group is"
	((settle == 0)) || sleep "$settle"
	exit 0
}

supervise() {
	local program worker relay status
	for program in "$solevip" "$psql" setsid timeout awk; do
		command -v "$program" >/dev/null || fail 1 "$program is not installed, or not in PATH"
	done
	trap '' INT TERM HUP QUIT PIPE # the children inherit this
	{ dir=$(mktemp -d -t solevip-pool.XXXXXX) && mkfifo "$dir/alive" "$dir/log"; } || exit 1
	exec 4<>"$dir/alive"
	cat "$dir/log" >&2 4>&- &
	relay=$!
	# The worker's command line lacks the script's name, so that a kill by name spares it.
	SOLEVIP_POOL_WORKER=$dir setsid "$BASH" /dev/fd/3 "$@" >"$dir/log" 2>&1 3<"$0" <"$dir/alive" 4>&- &
	worker=$!
	trap 'exec 4>&-' INT TERM HUP QUIT
	while kill -0 $worker 2>/dev/null; do wait $worker 2>/dev/null; done
	trap '' INT TERM HUP QUIT
	wait $worker
	status=$?
	if [ -d "$dir" ]; then
		kill -KILL -- -$worker 2>/dev/null
		(trap finish EXIT; exit 4)
		fail $? "the script's worker process died; run solevip status to see where $group is"
	fi
	wait $relay
	exit $status
}

solevip=${SOLEVIP:-solevip} psql=${PSQL:-psql} dir=${SOLEVIP_POOL_WORKER-}
declare -A pid=() input=() output=() # of each session
paused=() connections=0 interruptible=false reply=''
unset PGHOSTADDR PGSERVICE PGOPTIONS PGTARGETSESSIONATTRS # these are meant for a database server
parse_arguments "$@"
list_targets
if [ -n "$dir" ]; then work; else supervise "$@"; fi
