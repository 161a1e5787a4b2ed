package daemon_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// street is where the nodes' neighbours are. One of them may have the address.
type street struct {
	mu              sync.Mutex
	addressConflict bool
	stuck           chan struct{} // if not nil, a question blocks until this is closed
	asked           int
}

// onStreet asks there for a node.
type onStreet struct {
	*process
	*street
	heard chan string // groups about which a stranger says something
}

func (k onStreet) Ask(groups ...string) error {
	k.street.mu.Lock()
	addressConflict, stuck := k.addressConflict, k.stuck
	k.asked += len(groups)
	k.street.mu.Unlock()
	if stuck != nil {
		<-stuck
	}
	for _, g := range groups {
		if addressConflict && k.call("ask", g) == nil {
			k.heard <- g
		}
	}
	return nil
}

func (k onStreet) AddressConflicts(ctx context.Context, deliver func(string, claim.AddressConflict)) error {
	for {
		select {
		case g := <-k.heard:
			deliver(g, claim.AddressConflict{Address: "10.0.0.100", Interface: "eth0", MAC: "02:00:00:00:00:99"})
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *street) set(addressConflict bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addressConflict = addressConflict
}

// neighbourhood has the cluster's nodes ask, and keeps what their logs say.
func neighbourhood(c *cluster) (*street, *journal) {
	s, j := &street{}, &journal{}
	c.log = slog.New(slog.NewTextHandler(j, nil))
	c.alter = func(_ string, o *daemon.Options) {
		o.Neighbours = onStreet{o.Kernel.(*process), s, make(chan string, 64)}
	}
	return s, j
}

// journal is a log.
type journal struct {
	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

// about are its lines with a text.
func (j *journal) about(text string) (out []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for line := range strings.Lines(j.text.String()) {
		if strings.Contains(line, text) {
			out = append(out, line)
		}
	}
	return out
}

var theConflict = []api.AddressConflict{{Address: "10.0.0.100", Interface: "eth0", MAC: "02:00:00:00:00:99"}}

// An old server still has the address when the cluster first starts. An operator decides.
func TestAddressConflictAtTheFirstClaim(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		link, log := neighbourhood(c)
		link.set(true)
		c.start("db1", "db2")
		time.Sleep(time.Minute)
		c.want("binds", c.tape.count("db1 binds")+c.tape.count("db2 binds"), 0)
		g := c.db("db1")
		if !slices.Equal(g.Contested, theConflict) {
			t.Errorf("contested by %v", g.Contested)
		}
		says := "group db has an address conflict: another host has 10.0.0.100 (MAC address 02:00:00:00:00:99, on eth0), so the VIP is not brought up"
		if w := strings.Join(c.status("db1").Warnings, "\n"); !strings.Contains(w, says) {
			t.Errorf("warnings: %s", w)
		}
		c.want("notifications", c.tape.count("db1 notifies alarm: group db has an address conflict"), 1)
		c.want("verdict", g.Headline(), "✕ db is down: another host already uses the VIP, so solevip does not bring it up")
		c.want("it ends by itself", g.Verdict.Passing, false)
		c.want("told to wait", c.problemOf("db1", problem.UnderWay), api.Problem{})
		_, err := c.machine["db2"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db1", Force: true})
		if err == nil || !strings.Contains(err.Error(), "only on the node that is to take the group") {
			t.Errorf("asked of the other node: %v", err)
		}
		a, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", Force: true})
		if err != nil || a.To != "db1" {
			t.Fatalf("%+v, %v", a, err)
		}
		synctest.Wait()
		c.want("binds on its word", c.tape.count("db1 binds db epoch 1"), 1)
		time.Sleep(time.Minute)
		c.want("contested still", len(c.db("db1").Contested), 1)
		c.want("lines of db1 when it began", len(log.about(`level=WARN msg="group db has an address conflict"`)), 2) // and one of db2
	})
}

// Nobody has the address: the first claim ever is as fast as without asking.
func TestNoAddressConflictAtTheFirstClaim(t *testing.T) {
	var took [2]time.Duration
	for i := range took {
		story(t, func(t *testing.T, c *cluster) {
			link := &street{}
			if i == 1 {
				link, _ = neighbourhood(c)
			}
			c.start("db1")
			took[i] = c.await("db1 binds db epoch 1", 3*takeover)
			if i == 1 && link.asked < 3 {
				t.Errorf("asked %d times", link.asked)
			}
		})
	}
	if took[1] > took[0]+10*time.Millisecond {
		t.Errorf("%v, and %v without asking", took[1], took[0])
	}
}

// Endless forged answers delay no failover, and neither does a link on which no probe can be sent.
func TestAddressConflictDelaysNoFailover(t *testing.T) {
	for name, stuck := range map[string]bool{"forged answers": false, "a link that is stuck": true} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				link, _ := neighbourhood(c)
				c.held()
				link.mu.Lock()
				link.addressConflict = !stuck
				if stuck {
					link.stuck = make(chan struct{})
					defer close(link.stuck)
				}
				link.mu.Unlock()
				c.kill("db1")
				died := c.now()
				if took := c.await("db2 binds db epoch 2", 2*takeover) - died; took > takeover+700*time.Millisecond {
					t.Errorf("it took %v", took)
				}
				time.Sleep(time.Minute)
				c.want("up a minute later", c.upOn("db2"), true)
				c.want("times that it came up", len(c.machine["db2"].kernel.history()), 1)
			})
		})
	}
}

// A host gets the address by mistake while a node holds it. The holder stays, and reports the
// conflict and its end.
func TestAddressConflictWhileHolding(t *testing.T) {
	for _, protection := range []arbiter.Protection{arbiter.ProtectVRRP, arbiter.ProtectLease} {
		t.Run(string(protection), func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.protection = protection
				link, log := neighbourhood(c)
				c.start("db1")
				c.await("db1 binds db", 4*takeover)
				synctest.Sleep(10 * time.Minute)
				if link.asked > 20 {
					t.Errorf("asked %d times in ten minutes without a stranger", link.asked)
				}
				announced := c.tape.count("db1 announces db")
				link.set(true)
				time.Sleep(10 * time.Minute)
				c.want("up", c.upOn("db1"), true)
				c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
				c.want("contested", len(c.db("db1").Contested), 1)
				// Each minute a refresh, and against the stranger one in 10 s at most.
				if n := c.tape.count("db1 announces db") - announced; n < 40 || n > 70 {
					t.Errorf("announced %d times in ten minutes", n)
				}
				link.set(false)
				time.Sleep(time.Minute)
				c.want("contested when it is over", len(c.db("db1").Contested), 0)
				c.want("lines at the beginning", len(log.about(`level=WARN msg="group db has an address conflict"`)), 1)
				c.want("lines at the end", len(log.about(`level=INFO msg="group db no longer has an address conflict"`)), 1)
				c.want("other lines", len(log.about("announce again"))+len(log.about("ask the link")), 0)
			})
		})
	}
}
