#!/bin/bash
# Makes the manual's pictures in docs/pictures, from a real failover and a real PostgreSQL pair in
# solevip-lab. Run it as root, by "make pictures". The browser runs in the lab's network, from where
# it reaches nothing else.
set -euo pipefail
cd "$(dirname "$0")/.."
out=$PWD/docs/pictures name=pictures-$$
export PATH=$PWD/bin:$PATH TZ=UTC TERM=xterm NO_COLOR=

if ! browser=$(command -v "${CHROMIUM:-chromium}"); then
	echo "pictures: installing from this system's package sources: chromium fonts-dejavu-core"
	DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends chromium fonts-dejavu-core
	browser=chromium
fi

tmp=$(mktemp -d)
lab() { solevip-lab --name $name --dir "$tmp/lab" "$@" >/dev/null; }
on() { solevip "${@:2}" --run-dir "$tmp/lab/$1/run"; }
pair() { solevip-lab --name pair-$$ "$@" </dev/null; }
trap 'jobs -p | xargs -r kill; pair down &>/dev/null || true; lab down &>/dev/null || true; rm -rf "$tmp"' EXIT

# await TEXT COMMAND... repeats a command until it prints the text.
await() {
	for _ in $(seq 300); do
		[[ $("${@:2}" 2>&1) != *"$1"* ]] || return 0
		sleep 0.2
	done
	echo "pictures: ${*:2} does not print: $1" >&2
	return 1
}

prompt() { printf '\033[34mroot@db2:~#\033[0m solevip %s\n' "$1"; }

# typed VERB prints what a terminal on db2 shows.
typed() {
	prompt "$1"
	script -qec "solevip $1 --run-dir $tmp/lab/db2/run" /dev/null </dev/null
}

# svg draws the output of a terminal.
svg() {
	tr -d '\r' | fold -s -w 150 | sed -E 's/&/\&amp;/g; s/</\&lt;/g; s/\x1b\[0m/<\/tspan>/g; s/\x1b\[(1;)?([0-9]+)m/<tspan class="c\2">/g' | awk '
		{ text = text sprintf("<text x=\"16\" y=\"%d\" xml:space=\"preserve\">%s</text>\n", 10 + 20 * NR, $0) }
		END {
			printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"1298\" viewBox=\"0 0 1298 %d\">\n", 30 + 20 * NR
			print "<style>text{font:14px Menlo,Consolas,\"DejaVu Sans Mono\",monospace;fill:#e6edf3;white-space:pre}"
			print ".c31{fill:#ff7b72}.c32{fill:#56d364}.c33{fill:#e3b341}.c34{fill:#79c0ff}</style>"
			print "<rect width=\"100%\" height=\"100%\" rx=\"8\" fill=\"#161b22\"/>\n" text "</svg>"
		}'
}

mkdir -p "$out"
pair up --systemd --database postgresql >/dev/null
pair exec client -- sed -i '/^  orders:/a\    database: postgresql' /root/orders/solevip.yaml
pair exec client -- /root/unpacked/usr/sbin/solevip apply /root/orders --user root >/dev/null
for node in db1 db2; do
	pair exec $node -- solevip db init orders --yes >/dev/null
done
await "db2 can take over" pair exec db2 -- solevip db status
sleep 11 # until the rebuilt server's settings have been read again
{ prompt "db status" && pair exec db2 -- env TERM=xterm script -qec "solevip db status" /dev/null; } | svg >"$out/db-status.svg"
pair down

lab up
await recorded on db1 fence test db2
await recorded on db2 fence test db1
await epoch on db2 switchover db --to db2
await epoch on db2 switchover db --to db1
await "db2 can take over" on db2 status
await "switchover to db1" on db2 history

prompt watch >"$tmp/watch"
solevip watch --run-dir "$tmp/lab/db2/run" >>"$tmp/watch" &
await quorum cat "$tmp/watch"
lab cut db1
await "moved from db1 to db2" cat "$tmp/watch"
svg <"$tmp/watch" >"$out/watch.svg"

sleep 5 # so that the ages in the pictures are not all zero
{ typed status && echo && typed history; } | svg >"$out/status.svg"
# Chromium does not start as root with its sandbox.
ip netns exec solevip-$name-db2 "$browser" --headless --no-sandbox --disable-gpu --disable-quic --no-first-run --no-proxy-server \
	--disable-background-networking --disable-component-update --disable-sync --user-data-dir="$tmp/browser" \
	--hide-scrollbars --window-size=780,984 --screenshot="$out/page.png" http://127.0.0.1:9420 >"$tmp/log" 2>&1 || { cat "$tmp/log"; exit 1; }
ls -1 docs/pictures/*
