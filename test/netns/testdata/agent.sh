#!/bin/sh
# An OCF agent for the tests of services. The instance "server" appends each number that it gets
# on the address to a file on the shared disk. Any other instance only idles.
# The file own/ID-ACTION-fails, or own/ID-ACTION-hangs, spoils an action on one machine.
if [ "$1" = meta-data ]; then
	echo '<resource-agent name="Test"><version>1.1</version><parameters/><actions>'
	printf '<action name="%s" timeout="20s"/>\n' start stop monitor meta-data
	echo '</actions></resource-agent>'
	exit
fi
cd "$OCF_ROOT" || exit 1
id=$OCF_RESOURCE_INSTANCE
read -r node <own/name
pidfile=lab/$node/run/$id.pid
runs() { [ -s "$pidfile" ] && read -r pid <"$pidfile" && [ -e "/proc/$pid/exe" ]; }

if [ "$1" != monitor ]; then
	with=
	! mountpoint -q files || with=+disk
	! ip -o address | grep -q ' 10.77.0.50/' || with=$with+address
	echo "$node $1 $id$with" >>journal
fi
[ ! -e "own/$id-$1-hangs" ] || sleep 1h
if [ -e "own/$id-$1-fails" ]; then
	echo "ocf-exit-reason:the $1 was spoiled on $node" >&2
	exit 1
fi

server='
import contextlib, os, socket
listener = socket.create_server(("10.77.0.50", 7000))
numbers = os.open("files/numbers", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC)
if pid := os.fork():
    print(pid)
while not pid:
    with contextlib.suppress(OSError), listener.accept()[0] as client:
        client.settimeout(1)
        number = client.recv(64)
        os.write(numbers, number)
        client.send(number)
'
case $1-$id in
monitor-*) runs || exit 7 ;;
start-server) runs || setsid python3 -Sc "$server" >"$pidfile" 2>/dev/null ;;
start-*) runs || { setsid sleep 1h >/dev/null 2>&1 & echo $! >"$pidfile"; } ;;
stop-*) while runs; do kill "$pid"; sleep 0.01; done; rm -f "$pidfile" ;;
*) exit 3 ;;
esac
