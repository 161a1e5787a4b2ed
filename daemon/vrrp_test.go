package daemon_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/vrrp"
)

// plainVRRP is a story of a group that VRRP alone decides, with n virtual routers.
func plainVRRP(t *testing.T, n int, tell func(t *testing.T, c *cluster)) {
	t.Helper()
	story(t, func(t *testing.T, c *cluster) {
		c.protection = arbiter.ProtectVRRP
		if n > 1 {
			c.second = &segment{tape: c.tape}
		}
		tell(t, c)
	})
}

func TestVRRPGroupComesUpAfterSilence(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.start("db1", "db2")
		c.await("db1 announces db", 4*time.Second) // 3 adverts and the skew
		time.Sleep(10 * time.Second)
		c.want("up on db1", c.upOn("db1"), true)
		c.want("up on db2", c.upOn("db2"), false)
		c.want("holder as db2 hears it", c.db("db2").Holder, "db1")
		c.want("why db2 is a backup", c.db("db2").Reason, "db1 is active at priority 200")
		c.want("exit code", c.status("db2").ExitCode(), 0)
		c.want("promotes", c.tape.count("db1 promote db epoch 1"), 1)
	})
}

func TestVRRPPermitIsRenewedForAsLongAsItIsActive(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.start("db1")
		c.await("db1 binds db", 4*time.Second)
		time.Sleep(5 * time.Minute)
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
		c.want("up", c.upOn("db1"), true)
		c.kill("db1")
		time.Sleep(ttl)
		c.want("up, long after the kill", c.upOn("db1"), false)
	})
}

func TestVRRPCrashAndPreemption(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.start("db1", "db2")
		c.await("db1 announces db", 4*time.Second)
		time.Sleep(time.Second)
		c.kill("db1")
		c.await("db2 announces db", 4*time.Second)
		time.Sleep(ttl)
		from := c.now()
		c.start("db1") // of higher priority: it preempts
		c.awaitFrom(from, "db1 binds db", 5*time.Second)
		c.awaitFrom(from, "db2 unbinds db", 5*time.Second)
		c.awaitFrom(from, "db2 demote db", 5*time.Second)
		time.Sleep(10 * time.Second)
		c.want("up on db2", c.upOn("db2"), false)
		c.want("alarms about an orderly preemption", len(c.tape.ordered("db1 notifies alarm", "db2 notifies alarm")), 0)
	})
}

func TestVRRPStopSaysPriorityZeroLast(t *testing.T) {
	plainVRRP(t, 2, func(t *testing.T, c *cluster) {
		c.start("db1", "db2")
		c.await("db1 announces db", 4*time.Second)
		time.Sleep(time.Second)
		began := c.now()
		if err := c.stop("db1"); err != nil {
			t.Fatal(err)
		}
		want := []string{
			"db1 is told to stop", "db1 demote db epoch 1", "db1 unbinds db", "db1 sends priority 0 for 50", "db1 sends priority 0 for 51", "db1 has ended",
		}
		got := c.tape.ordered("db1 is told", "db1 demote", "db1 unbinds", "db1 sends", "db1 has ended")
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		c.awaitFrom(began, "db2 binds db", time.Second) // the skew only
	})
}

func TestVRRPRestartKeepsTheAddresses(t *testing.T) {
	plainVRRP(t, 2, func(t *testing.T, c *cluster) {
		c.start("db1", "db2")
		c.await("db1 announces db", 4*time.Second)
		time.Sleep(time.Second)
		c.kill("db1")
		time.Sleep(100 * time.Millisecond)
		c.start("db1")
		time.Sleep(time.Minute)
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
		c.want("up", c.upOn("db1"), true)
		c.want("binds on db2", c.tape.count("db2 binds"), 0)
	})
}

func TestVRRPGroupMovesTogether(t *testing.T) {
	t.Run("it comes up when every virtual router is missed", func(t *testing.T) {
		plainVRRP(t, 2, func(t *testing.T, c *cluster) {
			peer := c.segment.link("peer", c.machine["db1"].address)
			stop := time.Now().Add(20 * time.Second)
			go func() { // the first one is active elsewhere, for a while
				for time.Now().Before(stop) {
					_ = peer.Send(vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 150, Interval: time.Second})
					time.Sleep(time.Second)
				}
			}()
			c.start("db2")
			time.Sleep(19 * time.Second)
			c.want("binds", c.tape.count("db2 binds"), 0)
			if r := c.db("db2").Reason; !strings.Contains(r, "virtual router 50") || !strings.Contains(r, "10.0.0.1 is active") {
				t.Errorf("reason %q", r)
			}
			c.await("db2 announces db", 6*time.Second)
		})
	})
	t.Run("it goes down when one virtual router yields", func(t *testing.T) {
		plainVRRP(t, 2, func(t *testing.T, c *cluster) {
			c.start("db2")
			c.await("db2 announces db", 5*time.Second)
			_ = c.second.link("peer", c.machine["db1"].address).Send(vrrp.Advert{Version: vrrp.V3, VRID: 51, Priority: 250, Interval: time.Second})
			c.await("db2 unbinds db", 10*time.Millisecond)
			c.want("farewells to the active router", c.tape.count("db2 sends priority 0 for 51"), 0)
			c.await("db2 sends priority 0 for 50", 10*time.Millisecond)
		})
	})
}

func TestVRRPFailedPromoteGivesBack(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if node == "db1" && stage == "promote" {
				return errors.New("disk is full")
			}
			return nil
		}
		c.start("db1", "db2")
		c.await("db2 binds db", 20*time.Second)
		c.want("binds on db1", c.tape.count("db1 binds"), 0)
	})
}

func TestDeafLinkIsNotSilence(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.start("db1", "db2")
		c.await("db1 announces db", 4*time.Second)
		time.Sleep(time.Second)
		c.machine["db2"].running.links[0].broken <- errors.New("network is down")
		time.Sleep(time.Minute)
		c.want("binds on db2", c.tape.count("db2 binds"), 0)
		s := c.status("db2")
		c.says(errors.New(strings.Join(s.Warnings, "; ")), "no longer received", "network is down", "solevip reload")
		synctest.Wait()
	})
}

// TestForeignClaimIsAnswered has another router send adverts that don't make the active one yield: the neighbours hear again
// where the addresses are, but not for each of a thousand adverts.
func TestForeignClaimIsAnswered(t *testing.T) {
	for _, p := range []arbiter.Protection{arbiter.ProtectVRRP, arbiter.ProtectFence} {
		t.Run(string(p), func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.protection = p
				var log bytes.Buffer
				c.log = slog.New(slog.NewTextHandler(&log, nil))
				c.start("db1")
				c.await("db1 announces db", 3*takeover)
				time.Sleep(10 * time.Second) // both bursts are over
				synctest.Wait()
				foreign := c.segment.link("foreign", netip.MustParseAddr("10.0.0.9"))
				before := c.tape.count("db1 announces db")
				claim := func() {
					_ = foreign.Send(vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 50, Interval: time.Second})
					synctest.Sleep(time.Millisecond)
				}
				claim()
				c.want("after one advert", c.tape.count("db1 announces db")-before, 2)
				for range 500 {
					claim()
				}
				c.want("after 500 more in half a second", c.tape.count("db1 announces db")-before, 2)
				time.Sleep(6 * time.Second)
				c.want("with the second burst", c.tape.count("db1 announces db")-before, 4)
				_ = foreign.Send(vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: vrrp.PriorityReleased, Interval: time.Second})
				time.Sleep(time.Second)
				c.want("after a farewell", c.tape.count("db1 announces db")-before, 4)
				c.want("up", c.upOn("db1"), true)
				for range 30 {
					claim()
					time.Sleep(time.Second)
				}
				synctest.Wait()
				c.want("lines of the log", strings.Count(log.String(), "another VRRP router is active, too"), 1)
			})
		})
	}
}

// TestAMismatchIsShownWhileItLasts has a neighbour with other addresses, which is put right later.
func TestAMismatchIsShownWhileItLasts(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		var log bytes.Buffer
		c.log = slog.New(slog.NewTextHandler(&log, nil))
		c.start("db2")
		peer := c.segment.link("peer", c.machine["db1"].address)
		a := vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 150, Interval: time.Second, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.101")}}
		speak := func(d time.Duration) {
			for range int(d / time.Second) {
				_ = peer.Send(a)
				time.Sleep(time.Second)
			}
		}
		shown := func() bool {
			const want = "group db: virtual router 50 is configured differently on 10.0.0.1: the addresses differ: only there 10.0.0.101; only here 10.0.0.100" +
				" (seen by db2); give both routers the same settings"
			return slices.Contains(c.status("db2").Warnings, want)
		}
		speak(5 * time.Minute)
		c.want("shown", shown(), true)
		c.want("binds", c.tape.count("db2 binds"), 0) // a word only: the router is followed
		a.Addresses[0] = netip.MustParseAddr("10.0.0.100")
		speak(2 * time.Second)
		c.want("shown, put right", shown(), false)
		synctest.Wait()
		c.want("lines when it began", strings.Count(log.String(), `level=WARN msg="another VRRP router has different settings"`), 1)
		c.want("lines when it ended", strings.Count(log.String(), `level=INFO msg="the configuration mismatch with another router has ended"`), 1)
	})
}

// TestFarewellLeavesTheVirtualMACAlone: when it is sent, the MAC address may be the next one's.
func TestFarewellLeavesTheVirtualMACAlone(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.virtualMAC = true
		c.start("db1", "db2")
		c.await("db1 announces db", 4*time.Second)
		time.Sleep(10 * time.Second)
		if n := c.tape.count("db1 sends priority 200 from the virtual MAC"); n < 10 {
			t.Errorf("%d adverts from the virtual MAC in 10 s", n)
		}
		began := c.now()
		if err := c.stop("db1"); err != nil {
			t.Fatal(err)
		}
		c.awaitFrom(began, "db1 sends priority 0 for 50", 0)
		c.want("farewells from the virtual MAC", c.tape.count("db1 sends priority 0 from the virtual MAC"), 0)
		c.awaitFrom(began, "db2 binds db", time.Second)
	})
}

// TestAPeerOfTwoAddressesIsOneHolder has a peer whose second link's address is no node's: its name is told, whoever spoke last.
func TestAPeerOfTwoAddressesIsOneHolder(t *testing.T) {
	plainVRRP(t, 2, func(t *testing.T, c *cluster) {
		c.start("db2")
		first, second := c.segment.link("peer", c.machine["db1"].address), c.second.link("peer", netip.MustParseAddr("10.9.0.1"))
		for range 3 {
			_ = first.Send(vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 200, Interval: time.Second})
			time.Sleep(500 * time.Millisecond)
			c.want("holder", c.db("db2").Holder, "db1")
			_ = second.Send(vrrp.Advert{Version: vrrp.V3, VRID: 51, Priority: 200, Interval: time.Second})
			time.Sleep(500 * time.Millisecond)
			c.want("holder, when the other link was heard", c.db("db2").Holder, "db1")
		}
		c.want("reason", c.db("db2").Reason, "db1 is active at priority 200")
	})
}

// TestADiscardedAdvertSaysNothingOfTheHolder has a neighbour of another version, which a backup doesn't follow and an active
// router doesn't contest.
func TestADiscardedAdvertSaysNothingOfTheHolder(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.start("db2")
		peer := c.segment.link("peer", netip.MustParseAddr("10.0.0.9"))
		speak := func(d time.Duration) {
			for range int(d / time.Second) {
				_ = peer.Send(vrrp.Advert{Version: vrrp.V2, VRID: 50, Priority: 250, Interval: time.Second})
				time.Sleep(time.Second)
			}
		}
		speak(2 * time.Second)
		c.want("holder", c.db("db2").Holder, "")
		speak(time.Minute)
		c.want("up", c.upOn("db2"), true)
		c.want("bursts of announcements", c.tape.count("db2 announces"), 4) // two at once, and two after the delay
	})
}
