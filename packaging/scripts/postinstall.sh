#!/bin/sh
# After an installation and after an upgrade, of the .deb and of the .rpm. A daemon that runs goes over to the new program with the
# addresses up; where it refuses, the old one goes on.
set -e
# dpkg also calls this after a removal or an upgrade was refused. Then nothing has changed, and the daemon is left alone.
case ${1:-} in abort-upgrade | abort-remove | abort-deconfigure) exit 0 ;; esac
# The accounts stay after a purge, as system accounts do. The program works without them, and the
# arbiter's unit has systemd, so the package depends on neither of these tools.
if command -v systemd-sysusers >/dev/null; then
	systemd-sysusers solevip.conf
elif command -v useradd >/dev/null; then
	groupadd --system --force solevip
	groupadd --system --force solevip-arbiter
	getent passwd solevip-arbiter >/dev/null ||
		useradd --system --gid solevip-arbiter --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin solevip-arbiter
fi
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
for file in /etc/systemd/system/*.service.d/solevip.conf; do
	if grep -qs '^# Written by solevip db init' "$file" && ! grep -q /run/solevip-units "$file"; then
		echo "solevip: $file is from an older release: a stop of that server counts as a crash. Run solevip db init GROUP here; it restarts nothing." >&2
	fi
done
# Debian's wrapper obeys the operator's policy-rc.d.
invoke=$(command -v deb-systemd-invoke) || invoke=systemctl
# Where the arbiter's unit is enabled, both names mean it.
for unit in solevip solevip-arbiter; do
	if systemctl --quiet is-active $unit.service; then
		$invoke reload $unit.service ||
			echo "solevip: the daemon is still running the previous release; see systemctl status $unit, then: systemctl reload $unit" >&2
		break
	fi
done
