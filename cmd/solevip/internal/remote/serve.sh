# The remote end of a Shell. It runs as root, in a shell that evaluates each line of its input.
# The variables scratch and lock are set.
export PATH=/usr/local/sbin:/usr/sbin:/sbin:$PATH LC_ALL=C
cd /
umask 022
trap : HUP PIPE # unlike ignored signals, these are not inherited

# This waits until an earlier connection has ended, and its undo too.
(umask 077 && : >>"$lock") || exit
exec 9<"$lock"
if ! flock -w 120 9; then
	echo "another solevip apply is working on this machine" >&2
	exit 1
fi
rm -rf "$scratch" && mkdir -m 0700 "$scratch" || exit
trap '[ ! -e "$scratch/undo" ] || sh "$scratch/undo" </dev/null >/dev/null 2>&1 9<&-
	rm -rf "$scratch"' EXIT

# receive BYTES FILE ends the shell if the input is cut short.
receive() {
	head -c "$1" >"$2" && [ "$(wc -c <"$2")" -eq "$1" ] || exit
}

# run SCRIPT_BYTES INPUT_BYTES keeps the script off the connection, whose end must not disturb it.
run() {
	receive "$1" "$scratch/.script"
	receive "$2" "$scratch/.in"
	sh -e "$scratch/.script" <"$scratch/.in" >"$scratch/.out" 2>"$scratch/.err" 9<&-
	code=$? out=$(wc -c <"$scratch/.out") err=$(wc -c <"$scratch/.err")
	printf '\nsolevip-reply %s %s %s\n' "$code" "$out" "$err" || exit
	head -c "$out" "$scratch/.out"
	head -c "$err" "$scratch/.err"
	rm "$scratch/.out" "$scratch/.err" # a program that the script has left running may still write to them
}

printf '\nsolevip-reply\n'
