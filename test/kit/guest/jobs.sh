#!/bin/sh
# Runs the host's commands in a guest. $dir is the machine's directory.
# Each line on the second serial port names a directory with a command to run.
exec </dev/ttyS1
stty -echo
cat /proc/sys/kernel/random/boot_id >"$dir/booted.new"
mv "$dir/booted.new" "$dir/booted"
while read -r job; do
	(
		job=$dir/$job
		sh "$job/script" <"$job/stdin" >"$job/stdout" 2>"$job/stderr"
		echo $? >"$job/code"
	) &
done
