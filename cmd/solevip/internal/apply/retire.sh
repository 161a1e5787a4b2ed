# Stops a node's database servers and its daemon for good. The data stay, and the servers stay
# read-only. "solevip db detach" would end the failover of the whole group.
for file in $(grep -ls -e '--run-dir /run/solevip --config' /etc/systemd/system/*.service.d/solevip.conf); do
	unit=$(basename "${file%.d/*}")
	systemctl stop "$unit"
	systemctl disable "$unit"
	[ -e "/etc/systemd/system/$unit" ] || systemctl mask "$unit"
	rm "$file"
done
systemctl daemon-reload
for unit in solevip-arbiter solevip; do
	! systemctl cat $unit >/dev/null 2>&1 || systemctl disable --now $unit
done
