#!/bin/sh
# After an installation and after an upgrade, of the .deb and of the .rpm. A daemon that runs goes over to the new program with the
# addresses up; where it refuses, the old one goes on.
set -e
# dpkg also calls this after a removal was refused. Then nothing has changed, and the daemon is left alone.
case ${1:-} in abort-remove | abort-deconfigure) exit 0 ;; esac
# Members of this group may read the status. It stays after a purge, as system groups do.
getent group solevip >/dev/null || groupadd --system solevip
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
for file in /etc/systemd/system/*.service.d/solevip.conf; do
	if grep -qs '^# Written by solevip db init' "$file" && ! grep -q /run/solevip-units "$file"; then
		echo "solevip: $file is from an older release: a stop of that server counts as a crash. Run solevip db init GROUP here; it restarts nothing." >&2
	fi
done
if systemctl --quiet is-active solevip.service; then
	systemctl reload solevip.service ||
		echo "solevip: the daemon goes on with the former program; see systemctl status solevip, then: systemctl reload solevip" >&2
fi
