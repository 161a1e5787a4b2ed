package clouds_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// at runs a story at some providers.
func at(t *testing.T, some []provider, story func(*cloud)) {
	t.Parallel()
	for _, p := range some {
		t.Run(p.kind, func(t *testing.T) {
			t.Parallel()
			story(newCloud(t, p, *realCommands))
		})
	}
}

// throttle refuses the requests that a function selects.
func (c *cloud) throttle(selects func(*http.Request) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if !selects(r) {
			return false
		}
		c.reply(w, throttled)
		return true
	}
}

// always selects every request but that for OpenStack's list of versions.
func always(r *http.Request) bool { return r.Method != http.MethodGet || r.URL.Path != "/" }

func TestProvidersOwnCommands(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, p := range providers {
		if p.command == "az" || p.command == "hcloud" {
			continue // all tests have the same command there
		}
		t.Run(p.kind, func(t *testing.T) {
			t.Parallel()
			c := newCloud(t, p, true)
			c.ends(c.ask("compare", "db2", a), 3, "doesn't send "+a)
			h := c.promote("db2", a)
			if c.succeed(h); h.out.Len() > 0 {
				t.Errorf("it had trouble:\n%s", &h.out)
			}
			c.wantOn("db2", a)
			c.wantOn("db1", b, x, y)
		})
	}
}

func TestTwoGroupsMoveTogether(t *testing.T) {
	tier.Long(t)
	at(t, providers, func(c *cloud) {
		c.succeed(c.promote("db2", a, b), c.promote("db2", x, y))
		c.wantOn("db2", a, b, x, y)
		for _, change := range c.changes[min(len(c.changes), 2*len(c.at)):] {
			c.t.Errorf("one hook undid the other's work: %s in %q", change, c.changes)
		}
		c.changes = nil
		c.succeed(c.promote("db2", a, b))
		c.wantUntouched()
	})
}

func TestTwoGroupsMoveCrosswise(t *testing.T) {
	tier.Long(t)
	at(t, providers, func(c *cloud) {
		c.put("db2", x, y)
		c.succeed(c.promote("db2", a, b), c.promote("db1", x, y))
		c.wantOn("db2", a, b)
		c.wantOn("db1", x, y)
	})
}

// Where a write replaces a whole list, the second hook starts between each two requests of the first.
func TestCrosswiseInEveryOrder(t *testing.T) {
	tier.Long(t)
	at(t, []provider{azure, google}, func(c *cloud) {
		for delay := readTime / 2; delay < 14*readTime; delay += readTime {
			c.t.Log("the second hook starts after", delay)
			c.reset()
			c.put("db2", x, y)
			c.succeed(c.promote("db2", a), c.promote("db1", x).after(delay))
			c.wantOn("db2", a, y)
			c.wantOn("db1", b, x)
		}
	})
}

// db1 reads db2's list just before db2 adds its address, and writes it a few seconds later.
func TestRemovalFromAnOlderList(t *testing.T) {
	tier.Long(t)
	at(t, []provider{azure, google}, func(c *cloud) {
		c.put("db2", x, y)
		late := c.promote("db1", x)
		late.stall = map[string]time.Duration{"azure": 5500 * time.Millisecond, "gcp": 6500 * time.Millisecond}[c.kind]
		c.succeed(c.promote("db2", a), late)
		c.wantOn("db2", a, y)
		c.wantOn("db1", b, x)
		if undone := fmt.Sprint(entry{address: a}, " to ", place{}); strings.Count(strings.Join(c.changes, ";"), undone) != 2 {
			c.t.Errorf("the removal didn't undo the addition, so the test's times are out of date: %q", c.changes)
		}
	})
}

func TestNewMachineMayNotBeChanged(t *testing.T) {
	tier.Long(t)
	at(t, providers, func(c *cloud) {
		c.machines["db2"].readOnly = true
		c.ends(c.promote("db2", a, b), 1, forbidden.code)
		c.wantUntouched()
	})
}

func TestNewMachineRefusesOneAddressWithoutWarning(t *testing.T) {
	tier.Long(t)
	at(t, providers, func(c *cloud) {
		c.refuses = func(address, machine string) bool { return address == b && machine == "db2" }
		c.ends(c.promote("db2", a, b), 1, overQuota.code)
		c.wantOn("db1", addresses...)
	})
}

func TestNewMachineIsMisspelt(t *testing.T) {
	tier.Long(t)
	at(t, providers, func(c *cloud) {
		c.ends(&hook{node: "db2", args: "promote " + c.kind + " db1=" + c.target + "db1 db2=" + c.target + "bd2 " + a}, 1, "")
		c.wantUntouched()
	})
}

// loseAdditions has the API accept so many writes that bring an address to db2, and forget them.
func (c *cloud) loseAdditions(n int) {
	c.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		before, had := maps.Clone(c.at), len(c.on("db2"))
		c.ServeMux.ServeHTTP(w, r)
		if n > 0 && len(c.on("db2")) > had {
			c.at = before
			n--
		}
		return true
	}
}

func TestReadBack(t *testing.T) {
	tier.Long(t)
	at(t, providers, func(c *cloud) {
		c.t.Log("a write that had no effect is repeated")
		c.loseAdditions(1)
		c.succeed(c.promote("db2", a))
		c.wantOn("db2", a)

		c.t.Log("if none has, the hook fails and the address is where it was")
		c.reset()
		c.loseAdditions(1000)
		c.ends(c.promote("db2", a), 1, "doesn't show "+a)
		c.wantOn("db1", a)

		c.t.Log("a write whose answer was lost counts")
		c.reset()
		c.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			if !writes(r) {
				return false
			}
			answer := httptest.NewRecorder()
			c.ServeMux.ServeHTTP(answer, r)
			if c.at[c.entries(a)[len(c.entries(a))-1]].machine == "db2" {
				c.reply(w, throttled)
			} else {
				w.Write(answer.Body.Bytes())
			}
			return true
		}
		c.succeed(c.promote("db2", a))
		c.wantOn("db2", a)
	})
}

func TestThrottledPromote(t *testing.T) {
	tier.Long(t)
	at(t, providers, func(c *cloud) {
		c.t.Log("each of the first two writes is refused")
		n := 0
		c.throttle(func(r *http.Request) bool {
			if writes(r) {
				n++
			}
			return writes(r) && n <= 2
		})
		c.succeed(c.promote("db2", a))
		c.wantOn("db2", a)

		c.t.Log("a move that can't be read back stays")
		c.reset()
		reads := 0
		c.throttle(func(r *http.Request) bool {
			if c.at[c.entries(a)[len(c.entries(a))-1]].machine == "db2" {
				reads++
			}
			return reads > map[string]int{"hetzner": 1}[c.kind] // hcloud first asks how its action ended
		})
		c.ends(c.promote("db2", a), 0, "could not be read back")
		c.wantOn("db2", a)

		c.t.Log("an API that is down changes nothing")
		c.reset()
		c.throttle(always)
		c.ends(c.promote("db2", a), 1, throttled.code)
		c.wantUntouched()
	})
}

func TestCheck(t *testing.T) {
	tier.Long(t)
	at(t, providers, func(c *cloud) {
		c.ends(c.ask("compare", "db1", a, b), 0, "")
		c.ends(c.ask("check", "db1", a, b), 0, "")

		c.t.Log("a late call moves one address, in one table")
		late := c.entries(b)[len(c.entries(b))-1]
		c.at[late] = place{"db2", c.at[late].detail}
		c.ends(c.ask("check", "db1", a, b), 1, "doesn't send "+b+" to "+c.target+"db1")

		c.t.Log("the API is throttled")
		c.throttle(always)
		c.ends(c.ask("compare", "db1", a, b), 1, throttled.code)
		c.ends(c.ask("check", "db1", a, b), 0, "unknown")

		c.t.Log("its answer is empty")
		c.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
			c.reply(w, map[bool]any{true: "", false: object{}}[c.command == "aws"])
			return true
		}
		c.ends(c.ask("check", "db1", a, b), 0, "unknown")
		c.wantUntouched()
	})
}

func TestCheckOfACommandThatHangs(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsPrivate}, func(c *cloud) {
		c.write("bin/aws", "#!/bin/sh\ntrap '' TERM\nexec /bin/sleep 3600\n")
		h := c.ask("check", "db2", a)
		h.env = []string{"LIMIT=0.2"}
		c.ends(h, 0, "unknown")
	})
}
