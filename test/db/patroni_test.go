package db_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
)

// patroniRoot is where test/setup-patroni.sh unpacks the packages.
const patroniRoot = "/var/cache/solevip/patroni-4"

// patroni manages PostgreSQL in its synchronous mode, with etcd on all three machines and
// vip-manager for the address. It has no watchdog.
type patroni struct {
	name                        string
	ttl, loopWait, retryTimeout int // seconds
	scan                        int // milliseconds between two looks of vip-manager
}

var (
	defaultPatroni = patroni{name: "Patroni", ttl: 30, loopWait: 10, retryTimeout: 10, scan: 1000}
	// tightPatroni has the least that Patroni's documents allow.
	tightPatroni = patroni{name: "Patroni, tight", ttl: 20, loopWait: 1, retryTimeout: 3, scan: 100}
)

func (p patroni) String() string       { return p.name }
func (patroni) settings(engine) string { return "" }

func (patroni) options(o *lab.Options, _ engine, _ options) {
	o.Program, o.Binary, o.Init = lab.Custom, private+"/services", nil
}

func (patroni) missing() error {
	for _, tool := range []string{patroniRoot + "/usr/bin/patroni", "etcd", "etcdctl"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("needs Patroni and etcd, which make bench sets up: %w", err)
		}
	}
	return nil
}

// etcdService and patroniServices do what the units of the packages do. Patroni waits for the file
// enabled, so that the bed can load the data first.
const (
	etcdService = `#!/bin/sh
cd /
rm -f /srv/stopping
unit() {
	name=$1
	shift
	until [ -e /srv/stopping ]; do
		env -i PATH="$PATH" "$@" &
		echo $! >/srv/$name.pid
		wait
		rm /srv/$name.pid
		sleep 0.1
	done &
}
unit etcd etcd --name {node} --data-dir /srv/etcd --initial-cluster {peers} \
	--listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{address}:2380 \
	--listen-client-urls http://{address}:2379 --advertise-client-urls http://{address}:2379 >>/srv/etcd.log 2>&1
`
	patroniServices = `until [ -e /srv/enabled ]; do sleep 0.1; done
unit vip-manager {root}/usr/bin/vip-manager --ip {vip} --netmask 24 --interface eth0 --interval {scan} \
	--trigger-key /service/shop/leader --trigger-value {node} --dcs-endpoints http://{address}:2379 >>/srv/vip-manager.log 2>&1
unit patroni PYTHONPATH={root}/usr/lib/python3/dist-packages setpriv --reuid={owner} --regid={owner} --init-groups \
	{root}/usr/bin/patroni /srv/patroni.yml >>/srv/server.log 2>&1
`
	// patroniShutdown stops the units in order. Patroni then gives up the role of the synchronous
	// standby before it stops the server, and etcd hands its leadership over.
	patroniShutdown = `touch /srv/stopping
for name in patroni vip-manager etcd; do
	[ ! -e /srv/$name.pid ] || kill "$(cat /srv/$name.pid)"
	while [ -e /srv/$name.pid ]; do sleep 0.05; done
done`
	patroniFile = `scope: shop
name: {node}
restapi: {listen: "{address}:8008", connect_address: "{address}:8008"}
etcd3: {host: "{address}:2379"}
watchdog: {mode: "off"}
postgresql:
  listen: "*:5432"
  connect_address: "{address}:5432"
  use_unix_socket: true
  data_dir: /srv/data
  bin_dir: {programs}
  pgpass: /srv/run/pgpass
  basebackup: {checkpoint: fast}
  authentication: {superuser: {username: postgres}, replication: {username: reader}}
  parameters: {unix_socket_directories: /srv/run, lab.node: {node}}
`
	// patroniBootstrap is only for the member with the data. The other one waits, and copies them.
	patroniBootstrap = `bootstrap:
  dcs: {ttl: %d, loop_wait: %d, retry_timeout: %d, synchronous_mode: true, postgresql: {use_pg_rewind: true}}
`
)

func (p patroni) prepare(b *bed) error {
	var peers []string
	for _, n := range b.Machines() {
		peers = append(peers, fmt.Sprintf("%s=http://%s:2380", n.Name, n.Addr))
	}
	errs := []error{os.RemoveAll(b.file(members[1], "data"))}
	for _, n := range b.Machines() {
		words := strings.NewReplacer("{node}", n.Name, "{address}", n.Addr.String(), "{peers}", strings.Join(peers, ","), "{root}", patroniRoot,
			"{vip}", lab.VIP.String(), "{scan}", fmt.Sprint(p.scan), "{owner}", postgres.Owner(), "{programs}", postgreSQL{}.programs())
		services, file := etcdService, patroniFile
		if n.Member {
			services += patroniServices
		}
		if n.Name == members[0] {
			file += fmt.Sprintf(patroniBootstrap, p.ttl, p.loopWait, p.retryTimeout)
		}
		errs = append(errs, exec.Command("chown", postgres.Owner(), b.file(n.Name)).Run(),
			os.WriteFile(b.file(n.Name, "services"), []byte(words.Replace(services)+"wait\n"), 0o755),
			os.WriteFile(b.file(n.Name, "patroni.yml"), []byte(words.Replace(file)), 0o644))
	}
	return errors.Join(errs...)
}

func (p patroni) pair(b *bed) error {
	b.must(os.WriteFile(b.file(members[0], "enabled"), nil, 0o644))
	b.await("Patroni has a leader", func() bool {
		time.Sleep(patroniPoll)
		return p.call(b, members[0], http.MethodGet, "/primary", "") == nil
	})
	if _, err := b.do(b.primaryNode(), b.engine.say(accounts)[1:]...); err != nil { // Patroni has promoted it
		return err
	}
	b.must(os.WriteFile(b.file(members[1], "enabled"), nil, 0o644))
	return p.paired(b)
}

// patroniPoll is between two questions. Each takes processor time from the beds beside this one.
const patroniPoll = 250 * time.Millisecond

// paired waits until both Patroni and the writer name a synchronous standby.
func (p patroni) paired(b *bed) error {
	return b.awaited("Patroni has a synchronous standby", func() bool {
		time.Sleep(patroniPoll)
		for _, node := range members {
			if p.call(b, node, http.MethodGet, "/sync", "") == nil {
				_, err := b.do(lab.Other(node), "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync' AND state = 'streaming'")
				return err == nil
			}
		}
		return false
	})
}

// switchover makes the request that patronictl makes.
func (p patroni) switchover(b *bed, from, to string) {
	b.must(p.call(b, from, http.MethodPost, "/switchover", fmt.Sprintf(`{"leader": %q, "candidate": %q}`, from, to)))
}

func (p patroni) reboot(b *bed, node string) {
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	b.must(b.runTool(ctx, node, "sh", "-ec", patroniShutdown))
	b.must(b.PowerOff(node))
	b.must(b.PowerOn(node))
	n, _ := lab.NodeNamed(node)
	b.await("etcd on "+node+" is healthy", func() bool {
		time.Sleep(patroniPoll)
		return b.runTool(ctx, node, "etcdctl", "--endpoints", n.Addr.String()+":2379", "endpoint", "health") == nil
	})
	b.must(p.paired(b))
}

// call returns nil if the REST API of a member answers with 200.
func (patroni) call(b *bed, node, method, path, body string) error {
	n, _ := lab.NodeNamed(node)
	request, err := http.NewRequestWithContext(b.t.Context(), method, "http://"+n.Addr.String()+":8008"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return b.Dial(ctx, appHost, address) }
	response, err := (&http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	said, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s on %s: %s: %s", path, node, response.Status, said)
	}
	return err
}
