#!/bin/sh
# Before the .deb or the .rpm replaces a file. This release runs only beside 0.5.0 or later, so it
# must not replace the program of an older daemon that is running: that daemon's next restart would
# leave the node without its groups.
set -e
case ${1:-} in abort-upgrade) exit 0 ;; esac
command -v solevip >/dev/null || exit 0

refuse() {
	cat >&2 <<END
solevip: error: not installed, because $1
solevip: hint: nothing was changed. Upgrade every node to 0.5.0 first, which needs no outage.
  Or stop solevip on all nodes, install this package on each, and start them again.
END
	exit 1
}

# The exit code of status describes the groups, not the answer.
status=$(solevip status -o json 2>/dev/null) || true
version=$(printf '%s\n' "$status" | sed -n 's/^  "version": "\(.*\)",$/\1/p')
ledger=$(printf '%s\n' "$status" | sed -n '/^  "upgrade": {$/{n;s/[^0-9]//g;p;}')
# A daemon that starts or hangs gives no answer. It most likely runs the installed program.
if [ -z "$version" ]; then
	version=$(solevip version 2>/dev/null | cut -d ' ' -f 2)
	ledger=stopped
fi
case ${version#v} in
0.0.0-*) ;; # Go's version of an untagged build names no release; the reload's check decides
0~* | 0.[0-4].*)
	if [ "$ledger" = stopped ]; then
		[ -d /run/systemd/system ] || exit 0
		if ! systemctl --quiet is-active solevip.service solevip-arbiter.service; then exit 0; fi
	fi
	refuse "the running daemon ($version) is older than solevip 0.5.0"
	;;
0.5.*)
	case $ledger in [0-5]) refuse "another node of the cluster is older than solevip 0.5.0, or has never started" ;; esac
	;;
esac
