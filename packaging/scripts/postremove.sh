#!/bin/sh
# The file, certificates and secrets, and what the ledger has on this disk, stay until the package is purged.
set -e
case ${1:-} in upgrade | failed-upgrade | 1) exit 0 ;; esac
if [ "${1:-}" = purge ]; then
	rm -rf /etc/solevip /var/lib/solevip
fi
# The units in "services" could never start again with their drop-ins. dpkg also calls this to undo a failed upgrade; then they stay.
case ${1:-} in remove | purge | 0)
	for file in /etc/systemd/system/*.d/solevip-gate.conf /run/systemd/system/*.d/solevip-gate.conf; do
		[ -e "$file" ] || continue
		rm -f "$file"
		rmdir --ignore-fail-on-non-empty "${file%/*}" || true
		unit=$(basename "${file%/*}" .d)
		if [ "$(systemctl is-enabled "$unit" 2>/dev/null)" = enabled ]; then
			echo "solevip: $unit is enabled, so it starts here at the next boot, even if it runs on another node. To prevent that: systemctl disable $unit" >&2
		fi
	done
	;;
esac
[ ! -d /run/systemd/system ] || systemctl daemon-reload
