#!/bin/sh
# A systemd generator. It makes nftables.service load the firewall through "solevip run-nft", which
# leaves out solevip's own tables: nft would refuse a saved ruleset that contains them. The drop-in
# repeats the unit's commands, because they differ between distributions, and users change them.
set -eu
out=$1/nftables.service.d
dirs='/etc /run /usr/local/lib /usr/lib /lib'

# first NAME prints the unit file or drop-in of that name that systemd uses.
first() {
	for dir in $dirs; do
		if [ -e "$dir/systemd/system/$1" ]; then
			cat "$dir/systemd/system/$1"
			echo
			return
		fi
	done
}

# unit prints the unit file and its drop-ins, in the order in which systemd reads them.
unit() {
	first nftables.service
	for dir in $dirs; do
		for file in "$dir"/systemd/system/nftables.service.d/*.conf; do echo "${file##*/}"; done
	done | LC_ALL=C sort -u | while read -r name; do first "nftables.service.d/$name"; done
}

key='^\s*Exec(Start|Reload)\s*='
commands=$(unit | sed -E -e ':join' -e '/^\s*[^#;[:space:]].*\\$/{N; s/\\\n/ /; b join}' | grep -E "$key") || exit 0
wrapped=$(printf '%s\n' "$commands" | sed -E "s,($key\s*[-+!:]*)((/\S*/)?nft\s),\1/usr/sbin/solevip run-nft \3,")
[ "$wrapped" != "$commands" ] || exit 0
# The firewall must still load if the program is gone, or was replaced by an older one.
/usr/sbin/solevip run-nft true 2>/dev/null || exit 0
mkdir -p "$out"
printf '%s\n' "# Written by $0." '[Service]' 'ExecStart=' 'ExecReload=' "$wrapped" >"$out/zz-solevip.conf"
