package health

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/solevip/solevip/daemon/health/internal/links"
)

// oneLink is a kernel with one link, which is as a function of the time says.
type oneLink struct {
	began time.Time
	at    func(time.Duration) (links.Link, error)
	ports bool
}

func (k oneLink) Link(string) (links.Link, error)                 { return k.at(time.Since(k.began)) }
func (k oneLink) HasAddress(links.Link, netip.Addr) (bool, error) { return true, nil }
func (k oneLink) HasPorts(links.Link) (bool, error)               { return k.ports, nil }

func carrier(has bool) links.Link { return links.Link{Index: 2, Up: true, Running: has} }

const ms = time.Millisecond

// follow runs a check with the timing of the built-in one for a minute, and lists what it reported.
func follow(t *testing.T, p Probe, at func(time.Duration) (links.Link, error)) (told []string) {
	defer func(was linkSource) { linkEvents = was }(linkEvents)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		linkEvents = oneLink{began: began, at: at}
		note := func(what any) { told = append(told, fmt.Sprintf("%v %v", time.Since(began), what)) }
		c, err := New(Options{Name: "link", Interval: 500 * ms, Timeout: 500 * ms, Rise: 2, Fall: 2, Stale: func(why error) {
			note(map[bool]string{true: "stale", false: "fresh"}[why != nil])
		}}, p)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		c.Run(ctx, func(s CheckState) { note(s.State) })
	})
	return told
}

func TestAFlapIsForgivenAndAPulledCableIsNot(t *testing.T) {
	for pulled := 1001 * ms; pulled < 1500*ms; pulled += 83 * ms {
		for length, want := range map[time.Duration][]string{
			499 * ms:               {"0s good"},
			time.Hour:              {"0s good", "2s bad"},
			5*time.Second - pulled: {"0s good", "2s bad", "5.5s good"},
		} {
			told := follow(t, Interface{"eth0"}, func(now time.Duration) (links.Link, error) {
				return carrier(now < pulled || now >= pulled+length), nil
			})
			if diff := cmp.Diff(want, told); diff != "" {
				t.Errorf("down at %v for %v:\n%s", pulled, length, diff)
			}
		}
	}
}

func TestOnlyTheKernelsWordIsBad(t *testing.T) {
	for _, row := range []struct {
		name string
		at   func(time.Duration) (links.Link, error)
		want []string
	}{
		{"every answer is late", func(time.Duration) (links.Link, error) {
			time.Sleep(900 * ms)
			return carrier(true), nil
		}, []string{"900ms good"}},
		{"a late answer counts", func(now time.Duration) (links.Link, error) {
			time.Sleep(900 * ms)
			return carrier(now == 0), nil
		}, []string{"900ms good", "3.7s bad"}},
		{"the kernel hangs", func(now time.Duration) (links.Link, error) {
			if now == time.Second {
				time.Sleep(20 * time.Second)
			}
			return carrier(true), nil
		}, []string{"0s good", "6s stale", "21s fresh"}},
		{"a flap at the end of a pause is counted once", func(now time.Duration) (links.Link, error) {
			if now == time.Second {
				time.Sleep(2 * time.Second)
				now += 2 * time.Second
			}
			return carrier(now < 2990*ms || now > 3400*ms), nil
		}, []string{"0s good"}},
		{"failures keep the last result, good or bad", func(now time.Duration) (links.Link, error) {
			if now/(10*time.Second)%2 == 1 && now < 40*time.Second {
				return links.Link{}, errors.New("out of memory")
			}
			return carrier(now < 20*time.Second), nil
		}, []string{"0s good", "10s stale", "20s fresh", "20.5s bad", "30s stale", "40s fresh"}},
		{"without a first answer nothing is good", func(now time.Duration) (links.Link, error) {
			if now < time.Second {
				return links.Link{}, errors.New("out of memory")
			}
			return carrier(true), nil
		}, []string{"0s stale", "1s fresh", "1s good"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			for _, p := range []Probe{Interface{"eth0"}, AddressLink{"eth0"}, Address{Interface: "eth0"}, Reversed{Interface{"eth0"}}} {
				got := strings.Join(follow(t, p, row.at), ", ")
				if _, is := p.(Reversed); is {
					got = strings.NewReplacer("good", "bad", "bad", "good").Replace(got)
				}
				if want := strings.Join(row.want, ", "); got != want {
					t.Errorf("%T: %s; want %s", p, got, want)
				}
			}
		})
	}
}

func TestALinkWithoutACableCannotLoseIt(t *testing.T) {
	for _, row := range []struct {
		name  string
		link  links.Link
		ports bool
		want  string
	}{
		{"the loopback, even while it is down", links.Link{Index: 1, Loopback: true}, false, "<nil>"},
		{"a dummy that nobody brought up", links.Link{Index: 2, Kind: "dummy"}, false, "<nil>"},
		{"a bridge without ports", links.Link{Index: 2, Kind: "bridge", Up: true}, false, "<nil>"},
		{"a bridge whose ports lost their cables", links.Link{Index: 2, Kind: "bridge", Up: true}, true, "interface x has no carrier"},
		{"a bridge that is down", links.Link{Index: 2, Kind: "bridge"}, false, "interface x is down"},
		{"a bond without ports", links.Link{Index: 2, Kind: "bond", Up: true}, false, "interface x has no carrier"},
		{"a card that waits for 802.1X", links.Link{Index: 2, Up: true, Dormant: true}, false, "interface x is dormant"},
		{"no link at all", links.Link{}, false, "interface x: no such network interface"},
	} {
		k := oneLink{at: func(time.Duration) (links.Link, error) { return row.link, nil }, ports: row.ports}
		if got := fmt.Sprint(AddressLink{"x"}.checkLink(k)); got != row.want {
			t.Errorf("%s: %s, want %s", row.name, got, row.want)
		}
		if (Interface{"x"}).checkLink(k) == nil {
			t.Errorf("%s is good for adverts", row.name)
		}
	}
}
