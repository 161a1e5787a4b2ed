package systemd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/nspawn"
)

const (
	store         = "shop-store.service"
	storeLifetime = "systemctl show -p InvocationID shop-store"
	killStore     = "systemctl kill --kill-whom=main --signal=KILL shop-store"
)

// buildShop makes a package whose installation fails if the restart of its service does, as with
// many of Debian's. The store's stop takes as many seconds as /run/shop-delay says.
const buildShop = `mkdir -p shop/DEBIAN shop/lib/systemd/system shop/usr/share; cd shop
printf 'Package: shop\nVersion: 1\nArchitecture: all\nMaintainer: lab\nDescription: two services\n' >DEBIAN/control
printf '#!/bin/sh -e\nsystemctl enable shop-store\ninvoke-rc.d shop-store restart\n' >DEBIAN/postinst
chmod 755 DEBIAN DEBIAN/postinst
cat >lib/systemd/system/shop-store.service <<'END'
[Service]
ExecStart=sleep infinity
ExecStop=sh -c '[ ! -e /run/shop-delay ] || xargs sleep </run/shop-delay'
KillMode=process
Restart=always
[Install]
WantedBy=multi-user.target
END
printf '[Service]\nExecStart=perl /usr/share/front.pl %%H\n' >lib/systemd/system/shop-front.service
cat >usr/share/front.pl <<'END'
use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalAddr => "10.0.0.100:80", Listen => 5, ReuseAddr => 1) or die $@;
while (my $client = $server->accept) { <$client>; print $client "HTTP/1.0 200 OK\r\n\r\n$ARGV[0]" }
END
dpkg-deb --build . /mnt/shop.deb`

// shop is where the group with the services is. Each taking of the group raises the epoch by one.
type shop struct {
	holder, backup string
	epoch          uint64
}

func (p shop) moved() shop { return shop{p.backup, p.holder, p.epoch + 1} }

func (s *site) installShop() {
	s.run(nspawn.Client, buildShop)
	s.must(s.onAll(members, "dpkg -i /mnt/shop.deb; systemctl is-active shop-store"))
}

func (s *site) editFiles(sed string) {
	s.t.Helper()
	s.must(s.onAll(nodes, "sed -i '"+sed+"' /etc/solevip/solevip.yaml; systemctl reload solevip"))
}

// groupAt also works while the group is down, when the command's exit status is not zero.
func (s *site) groupAt(node string) (api.Group, error) {
	out, err := s.try(node, "solevip status -o json || true")
	var status api.Status
	if err = errors.Join(err, json.Unmarshal([]byte(out), &status)); err != nil || len(status.Groups) != 1 {
		return api.Group{}, fmt.Errorf("status of %s: %v\n%s", node, err, out)
	}
	return status.Groups[0], nil
}

func (s *site) frontAnswers(node string) error {
	return s.onAll([]string{nspawn.Client}, "curl -sS -m 2 10.0.0.100 | grep -x "+node)
}

// settledShop needs both members' status, their systemd and a client to agree.
func (s *site) settledShop() (p shop, err error) {
	for _, node := range members {
		g, err := s.groupAt(node)
		if err != nil {
			return p, err
		}
		want, is := api.ServiceStopped, "inactive"
		if g.Holder == node {
			p.holder, p.epoch, want, is = node, g.Epoch, api.ServiceRunning, "active"
		} else {
			p.backup = node
		}
		for _, unit := range []string{store, "shop-front.service"} {
			m := g.Service(unit).On(node)
			if out, _ := s.try(node, "systemctl is-active "+unit+" || true"); out != is || m.State != want || m.Pending != "" || m.Action != "" {
				return p, fmt.Errorf("%s is %s: %+v", unit, out, m)
			}
		}
	}
	if p.holder == "" || p.backup == "" {
		return p, fmt.Errorf("no holder with a backup: %+v", p)
	}
	return p, s.frontAnswers(p.holder)
}

func (s *site) awaitShop() (p shop) {
	s.t.Helper()
	s.await("the units run on the holder alone", func() (err error) { p, err = s.settledShop(); return err })
	return p
}

func (s *site) expectShop(want shop) {
	s.t.Helper()
	if got := s.awaitShop(); got != want {
		s.t.Fatalf("got %+v, want %+v", got, want)
	}
}

func (s *site) awaitStore(node, what string, ok func(api.ServiceMember) bool) {
	s.t.Helper()
	s.await(what, func() error {
		g, err := s.groupAt(node)
		if m := g.Service(store).On(node); err == nil && !ok(m) {
			return fmt.Errorf("%+v", m)
		}
		return err
	})
}

// crashStore kills the store, and waits for the restart with that number.
func (s *site) crashStore(node string, restarts int) {
	s.t.Helper()
	s.run(node, killStore)
	s.awaitStore(node, "a restart in place", func(m api.ServiceMember) bool {
		return m.State == api.ServiceRunning && m.Restarts == restarts && strings.Contains(m.LastError, "signal 9; see journalctl -u "+store)
	})
	s.await("the front answers", func() error { return s.frontAnswers(node) })
}

// runWithDirectory gives commands a directory of the test as their descriptor 3.
func (s *site) runWithDirectory(node, dir, commands string) {
	s.t.Helper()
	f, err := os.Open(dir)
	s.must(err)
	defer f.Close()
	c, err := s.lab.Command(s.ctx, node, "sh", "-ec", commands)
	s.must(err)
	c.ExtraFiles = []*os.File{f}
	s.must(c.Run())
}
