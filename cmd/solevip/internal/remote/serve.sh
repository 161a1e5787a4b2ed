# The remote end of a Shell. It runs as root, in a shell that evaluates each line of its input.
# The variables scratch, lock and patience are set.
export PATH=/usr/local/sbin:/usr/sbin:/sbin:$PATH LC_ALL=C
cd /
umask 022
trap : HUP PIPE # unlike ignored signals, these are not inherited
trap exit TERM

# This waits until an earlier connection has ended, and its undo too.
(umask 077 && : >>"$lock") || exit
exec 9<"$lock"
if ! flock -w 120 9; then
	printf '\nsolevip-reply locked\n'
	exit 1
fi
rm -rf "$scratch" && mkdir -m 0700 "$scratch" || exit

# The shell ends if it has been idle for too long, without a sign of life.
live() { : >"$scratch/.alive"; }
live
while sleep "$patience" && [ -d "$scratch" ]; do
	[ -e "$scratch/.out" ] || rm "$scratch/.alive" || kill $$
done </dev/null >/dev/null 2>&1 9<&- &
trap 'kill $!; [ ! -e "$scratch/undo" ] || sh "$scratch/undo" </dev/null >/dev/null 2>&1 9<&-
	rm -rf "$scratch"' EXIT

# receive BYTES FILE ends the shell if the input is cut short.
receive() {
	timeout 900 head -c "$1" >"$2" && [ "$(wc -c <"$2")" -eq "$1" ] || exit
}

# run SCRIPT_BYTES INPUT_BYTES keeps the script off the connection, whose end must not disturb it.
run() {
	: >"$scratch/.out"
	receive "$1" "$scratch/.script"
	receive "$2" "$scratch/.in"
	sh -e "$scratch/.script" <"$scratch/.in" >"$scratch/.out" 2>"$scratch/.err" 9<&-
	code=$? out=$(wc -c <"$scratch/.out") err=$(wc -c <"$scratch/.err")
	printf '\nsolevip-reply %s %s %s\n' "$code" "$out" "$err" || exit
	head -c "$out" "$scratch/.out"
	head -c "$err" "$scratch/.err"
	live
	rm "$scratch/.out" "$scratch/.err" # a program that the script has left running may still write to them
}

printf '\nsolevip-reply\n'
