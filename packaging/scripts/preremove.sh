#!/bin/sh
# Before a removal, not before an upgrade: the daemon hands over what it holds. A database server whose unit depends on solevip
# would not start without it, and only the cluster knows whether it may be writable. So then nothing is stopped or removed.
set -e
case ${1:-} in upgrade | failed-upgrade | [1-9]*) exit 0 ;; esac
found=
for file in /etc/systemd/system/*.service.d/solevip.conf; do
	[ -e "$file" ] && [ "$file" != /etc/systemd/system/solevip.service.d/solevip.conf ] || continue
	echo "solevip: error: not removed, because a database server depends on solevip: $file" >&2
	found=yes
done
if [ -n "$found" ]; then
	cat >&2 <<'END'
solevip: hint: nothing was stopped. Detach the server first, on every member, while the cluster still runs:
    solevip db detach GROUP        (solevip db status names the group)
  If there is no quorum any more, this leaves a server that starts read-only:
    1. systemctl stop UNIT         (the database's unit, named in the path above)
    2. systemctl disable --now solevip
    3. PostgreSQL only: touch standby.signal in its data directory, as the user postgres
    4. remove the file above, and run systemctl daemon-reload
  Then remove the package. "Leaving without a quorum" in solevip's docs/databases.md says how to promote one server by hand.
END
	exit 1
fi
[ -d /run/systemd/system ] || exit 0
# A server that was detached by hand still relies on solevip's filter. Its own setting must take over.
for file in /etc/systemd/system/*.service.d/solevip-listen.conf; do
	[ -e "$file" ] || continue
	filter=$(sed -n 's/^ExecStartPre=-+//p' "$file")
	$filter --release ||
		echo "solevip: the server of $file will be reachable at every address. Limit its bind_address or listen_addresses before it starts again." >&2
done
# Debian's wrapper obeys the operator's policy-rc.d. A daemon must not outlive its package, so a
# policy that forbids the stop also prevents the removal.
invoke=$(command -v deb-systemd-invoke) || invoke=systemctl
$invoke stop solevip-arbiter.service solevip.service
if systemctl --quiet is-active solevip-arbiter.service solevip.service; then
	echo "solevip: error: not removed, because the daemon still runs" >&2
	echo "solevip: hint: run systemctl stop solevip solevip-arbiter, then remove the package" >&2
	exit 1
fi
# The arbiter's comes first, because solevip.service may be its alias. Debian's deb-systemd-helper
# would remove only links that it made itself, and the operator made these.
for unit in solevip-arbiter solevip; do systemctl --quiet disable $unit.service; done
