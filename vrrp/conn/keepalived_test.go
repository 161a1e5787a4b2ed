package conn_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

// neighbour is how a keepalived and we are configured alike.
type neighbour struct {
	name   string
	config func(*vrrp.Config)
	conn   conn.Options // IPv6, Group, Source and Peers of ours
	says   string       // in keepalived's configuration
}

const (
	unicast  = "unicast_src_ip 192.0.2.1\n unicast_peer { 192.0.2.2 }"
	unicast6 = "unicast_src_ip 2001:db8:1::1\n unicast_peer { 2001:db8:1::2 }"
)

// interval is less than a second, which only version 3 can say. It is long enough that a router
// which stalls for 1.5 s isn't taken for dead.
const interval = 800 * time.Millisecond

func every(d time.Duration) func(*vrrp.Config) { return func(c *vrrp.Config) { c.Interval = d } }

var neighbours = []neighbour{
	{"version 3", every(interval), conn.Options{}, "version 3\n advert_int 0.8"},
	{"version 3 unicast", every(interval), conn.Options{Peers: []netip.Addr{left}}, "version 3\n advert_int 0.8\n " + unicast},
	{"version 3 with another interval than ours", every(time.Second), conn.Options{}, "version 3\n advert_int 0.8"},
	{"version 3 in another group", every(interval), conn.Options{Group: netip.MustParseAddr("224.0.0.118")},
		"version 3\n advert_int 0.8\n mcast_dst_ip 224.0.0.118"},
	{"version 3 unicast with another TTL", every(interval),
		conn.Options{Peers: []netip.Addr{left}, TTL: 60, MinTTL: map[netip.Addr]uint8{left: 64}},
		"version 3\n advert_int 0.8\n unicast_ttl 64\n check_unicast_src\n unicast_src_ip 192.0.2.1\n unicast_peer {\n 192.0.2.2 min_ttl 60 max_ttl 60\n }"},
	{"version 2", func(c *vrrp.Config) { c.Version, c.Interval = vrrp.V2, time.Second }, conn.Options{}, "version 2\n advert_int 1"},
	{"version 2 with a password", func(c *vrrp.Config) { c.Version, c.Interval, c.Auth = vrrp.V2, time.Second, vrrp.Pass("s3cret") }, conn.Options{},
		"version 2\n advert_int 1\n authentication {\n auth_type PASS\n auth_pass s3cret\n }"},
	{"IPv6", every(interval), conn.Options{IPv6: true}, "version 3\n advert_int 0.8"},
	{"IPv6 unicast", every(interval), conn.Options{IPv6: true, Source: global2, Peers: []netip.Addr{global1}},
		"version 3\n advert_int 0.8\n unicast_ttl 255\n " + unicast6},
	{"IPv6 unicast with the kernel's hop limit, which keepalived leaves in group it is", every(interval),
		conn.Options{IPv6: true, Source: global2, Peers: []netip.Addr{global1}, MinTTL: map[netip.Addr]uint8{global1: 64}},
		"version 3\n advert_int 0.8\n " + unicast6},
	{"IPv6 in another group", every(interval), conn.Options{IPv6: true, Group: netip.MustParseAddr("ff02::7512")},
		"version 3\n advert_int 0.8\n mcast_dst_ip ff02::7512"},
	{"IPv6 without a link-local address", func(c *vrrp.Config) {
		c.Interval, c.AnyFirst, c.Addresses = interval, true, vips6[1:]
	}, conn.Options{IPv6: true}, "version 3\n advert_int 0.8"},
}

// ours is our side's configuration.
func (n neighbour) ours() vrrp.Config {
	c := vrrp.Config{VRID: 50, Priority: 100, Preempt: true, Address: right, Addresses: vips}
	if n.conn.IPv6 {
		c.Address, c.Addresses = right6, vips6
	}
	if n.conn.Source.IsValid() {
		c.Address = n.conn.Source
	}
	n.config(&c)
	return c
}

// address is keepalived's.
func (n neighbour) address() netip.Addr {
	switch {
	case len(n.conn.Peers) > 0:
		return n.conn.Peers[0]
	case n.conn.IPv6:
		return left6
	}
	return left
}

// TestKeepalived backs up a keepalived, takes over when it gives up, keeps a lesser one in
// backup, and yields to a better one. It is the protocol and nothing else: every wish is granted.
func TestKeepalived(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	need.Programs(t, "keepalived")
	for _, r := range neighbours {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			l := newLink(t)
			config := r.ours()
			better := keepalived(t, l.a, 200, r.says, config.Addresses)
			us := newRouter(t, l.b, config, r.conn)

			us.await(t, r.address().String()+" is active at priority 200")
			// Longer than Active_Down_Interval, ours and its, which is less than four intervals.
			long := 4 * config.Interval
			us.stays(t, vrrp.Backup, long)

			better.stop(t)
			us.await(t, "granted")
			if why := us.asked(); !strings.Contains(why, "resigned (priority 0)") {
				t.Errorf("took over because %q", why)
			}

			lesser := keepalived(t, l.a, 50, r.says, config.Addresses)
			lesser.await(t, "Entering BACKUP STATE")
			us.stays(t, vrrp.Active, long)
			if strings.Contains(lesser.log.String(), "Entering MASTER STATE") {
				t.Errorf("keepalived did not hear us:\n%s", lesser.log)
			}
			lesser.stop(t)

			better = keepalived(t, l.a, 150, r.says, config.Addresses)
			us.await(t, r.address().String()+" is active at priority 150")
			us.stays(t, vrrp.Backup, time.Second)
			better.stop(t)
			if dropped := us.Stats().Dropped; dropped[conn.Malformed]+dropped[conn.WrongTTL]+dropped[conn.NotPeer] != 0 {
				t.Errorf("dropped some of keepalived's adverts: %v\n%s", dropped, us.log)
			}
			if bad := us.alarms(); len(bad) > 0 {
				t.Errorf("alarms about a neighbour that is configured alike: %q", bad)
			}
		})
	}
}

// TestReleasedHolderHandsOver: our priority 0 makes a keepalived in backup take over within its skew.
func TestReleasedHolderHandsOver(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	need.Programs(t, "keepalived")
	for _, r := range []neighbour{
		{"IPv4", every(time.Second), conn.Options{}, "version 3\n advert_int 1"},
		{"IPv6", every(time.Second), conn.Options{IPv6: true}, "version 3\n advert_int 1"},
		{"IPv6 unicast", every(time.Second), conn.Options{IPv6: true, Source: global2, Peers: []netip.Addr{global1}},
			"version 3\n advert_int 1\n unicast_ttl 255\n " + unicast6},
	} {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			l := newLink(t)
			config := r.ours()
			config.Priority = 200
			us := newRouter(t, l.b, config, r.conn)
			us.await(t, "granted")
			k := keepalived(t, l.a, 100, r.says, config.Addresses)
			k.await(t, "Entering BACKUP STATE")
			us.stays(t, vrrp.Active, 2*time.Second) // it has heard us
			begin := time.Now()
			us.events <- vrrp.Stopped{}
			k.await(t, "Backup received priority 0")
			k.await(t, "Entering MASTER STATE")
			// Its skew is 0.61 s. Silence would take it 3.61 s from our last advert, so 2.61 s at least.
			if took := time.Since(begin); took > tier.Limit(2500*time.Millisecond) {
				t.Errorf("keepalived took over after %v", took)
			}
			k.stop(t)
		})
	}
}

// daemon is another's daemon in a namespace.
type daemon struct {
	cmd  *exec.Cmd
	log  *syncBuffer
	quit os.Signal // ends it in order
	end  sync.Once
}

func keepalived(t *testing.T, ns string, priority int, says string, addresses []netip.Addr) *daemon {
	t.Helper()
	dir := t.TempDir()
	text := fmt.Sprintf("vrrp_instance x {\n state BACKUP\n interface left\n virtual_router_id 50\n priority %d\n %s\n virtual_ipaddress {\n", priority, says)
	for _, ip := range addresses {
		text += fmt.Sprintf("  %v/%d\n", ip, ip.BitLen())
	}
	file := filepath.Join(dir, "keepalived.conf")
	if err := os.WriteFile(file, []byte(text+" }\n}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := &daemon{log: &syncBuffer{}, quit: os.Interrupt}
	d.cmd = exec.Command("ip", "netns", "exec", ns, "keepalived", "--dont-fork", "--vrrp", "--log-console", "--log-detail",
		"--use-file", file, "--pid", filepath.Join(dir, "pid"), "--vrrp_pid", filepath.Join(dir, "vrrp.pid"))
	d.cmd.Stdout, d.cmd.Stderr = d.log, d.log
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.stop(t) })
	return d
}

func (d *daemon) stop(t *testing.T) {
	d.end.Do(func() {
		if err := d.cmd.Process.Signal(d.quit); err != nil {
			t.Errorf("stop %s: %v", d.cmd, err)
		}
		d.cmd.Wait()
	})
}

func (d *daemon) await(t *testing.T, words string) {
	t.Helper()
	for end := time.Now().Add(patience); !strings.Contains(d.log.String(), words); {
		if time.Now().After(end) {
			t.Fatalf("%s doesn't say %q:\n%s", d.cmd, words, d.log)
		}
		time.Sleep(10 * time.Millisecond) // another process's log can only be looked at
	}
}

// router is a machine on a Conn, as a daemon would run it, for a group without protection.
type router struct {
	*listener
	events chan vrrp.Event
	said   chan string // the machine's State and Why after each step

	mu     sync.Mutex
	why    string // of the last Want
	alarm  []string
	broken error
}

func newRouter(t *testing.T, ns string, c vrrp.Config, o conn.Options) *router {
	t.Helper()
	o.Interface, o.Source = "right", c.Address
	r := &router{
		listener: listen(t, ns, o),
		events:   make(chan vrrp.Event),
		said:     make(chan string, 4096),
	}
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() { r.loop(ctx, vrrp.NewMachine(c)) })
	t.Cleanup(func() {
		cancel()
		ended.Wait()
		if r.broken != nil {
			t.Errorf("send: %v", r.broken)
		}
	})
	return r
}

func (r *router) loop(ctx context.Context, m *vrrp.Machine) {
	begin := time.Now()
	r.step(begin, m, vrrp.Started{})
	for {
		var due <-chan time.Time
		if at, ok := m.Wake(); ok {
			due = time.After(at - time.Since(begin))
		}
		select {
		case h := <-r.heard:
			r.step(begin, m, vrrp.Heard{Advert: h.Advert, From: h.From})
		case e := <-r.events:
			r.step(begin, m, e)
		case <-due:
			r.step(begin, m, vrrp.Ticked{})
		case <-ctx.Done():
			return
		}
	}
}

func (r *router) step(begin time.Time, m *vrrp.Machine, e vrrp.Event) {
	for _, a := range m.Step(time.Since(begin), e) {
		switch a := a.(type) {
		case vrrp.Want:
			r.mu.Lock()
			r.why = a.Why
			r.mu.Unlock()
			r.step(begin, m, vrrp.Granted{})
		case vrrp.Unwant:
			r.step(begin, m, vrrp.Revoked{Yield: true})
		case vrrp.Send:
			if err := r.Send(m.Advert(a.Priority)); err != nil {
				r.broken = err
			}
		case vrrp.Alarm:
			r.mu.Lock()
			r.alarm = append(r.alarm, a.Text)
			r.mu.Unlock()
		}
	}
	select {
	case r.said <- m.State().String() + ": " + m.Why():
	default: // a test that doesn't look
	}
}

func (r *router) asked() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.why
}

func (r *router) alarms() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.alarm
}

// await waits until the machine's reason contains words.
func (r *router) await(t *testing.T, words string) {
	t.Helper()
	last, end := "", time.After(patience)
	for {
		select {
		case last = <-r.said:
			if strings.Contains(last, words) {
				return
			}
		case <-end:
			t.Fatalf("the machine is %q, want %q; %+v\n%s", last, words, r.Stats(), r.log)
		}
	}
}

// stays watches the machine for a while, and up to its next step: adverts come and go, and it must
// not leave its state.
func (r *router) stays(t *testing.T, s vrrp.State, d time.Duration) {
	t.Helper()
	stuck := time.After(d + patience)
	for end := time.Now().Add(d); time.Now().Before(end) || len(r.said) > 0; {
		select {
		case said := <-r.said:
			if !strings.HasPrefix(said, s.String()+": ") {
				t.Fatalf("left %v: %s", s, said)
			}
		case <-stuck:
			t.Fatalf("the machine stopped stepping in %v", s)
		}
	}
}
