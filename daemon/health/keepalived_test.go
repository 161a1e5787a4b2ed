package health

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/test/kit/need"
)

// TestTrackFile reads numbers as keepalived does, by strtol in base 0.
func TestTrackFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "number")
	for _, r := range []struct {
		text  string
		count int
	}{
		{"", 0}, {"\n", 0}, {"0\n", 0}, {"drain", 0}, {"# 7", 0}, {" 7 minutes", 7}, {"-3\n", -3}, {"+3", 3}, {"0x10", 16}, {"010", 8}, {"08", 0},
		{"1000", 254}, {"-99999999999999999999", -254}, {"3.9", 3}, {"\x007", 0},
	} {
		if err := os.WriteFile(path, []byte(r.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if n, err := (TrackFile{Path: path}).Count(t.Context()); n != r.count || err != nil {
			t.Errorf("%q says %d, %v; want %d", r.text, n, err, r.count)
		}
	}
	want(t, TrackFile{Path: path + "-not-there"}, "")
}

// TestTrackFileWithAWeight: -254 is a fault, as keepalived has it.
func TestTrackFileWithAWeight(t *testing.T) {
	path := filepath.Join(t.TempDir(), "number")
	for _, r := range []struct {
		text          string
		weight, delta int
		fault         bool
	}{{"20", -1, -20, false}, {"-254", 1, 0, true}, {"127", -2, 0, true}, {"254", 1, 254, false}} {
		if err := os.WriteFile(path, []byte(r.text), 0o600); err != nil {
			t.Fatal(err)
		}
		tracker := NewTracker(Options{Name: "f", Weight: r.weight, Rise: 1, Fall: 1})
		s, _ := tracker.Answer(TrackFile{path, r.weight}.Count(t.Context()))
		if total := Sum([]CheckState{s}); !r.fault && total.Delta != r.delta || (total.Fault != "") != r.fault {
			t.Errorf("%s times %d: %+v", r.text, r.weight, total)
		}
	}
}

func TestProcessByItsCommandLine(t *testing.T) {
	dir := t.TempDir()
	for pid, line := range map[string]string{"1": "/sbin/init\x00", "7": "/usr/sbin/nginx\x00-g\x00daemon off;\x00", "8": "/usr/sbin/nginx\x00", "9": ""} {
		if err := os.MkdirAll(filepath.Join(dir, pid), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, pid, "cmdline"), []byte(line), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	nginx := []string{"/usr/sbin/nginx"}
	want(t, Process{Command: nginx, Least: 2, Proc: dir}, "")
	want(t, Process{Command: nginx, Least: 1, Most: 1, Proc: dir}, "more than 1")
	want(t, Process{Command: nginx, Whole: true, Least: 2, Proc: dir}, "fewer than 2")
	want(t, Process{Command: append(nginx, "-g"), Least: 1, Proc: dir}, "")
	want(t, Process{Command: []string{"nginx"}, Least: 1, Proc: dir}, "fewer than 1")
}

func TestScriptWithoutAFirstLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "check")
	if err := os.WriteFile(path, []byte("[ \"$1\" = fine ]\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	want(t, Script{Path: path, Args: []string{"fine"}}, "")
	want(t, Script{Path: path, Args: []string{"bad"}}, "exit status 1")
}

func TestAddress(t *testing.T) {
	if _, err := net.InterfaceByName("lo"); err != nil {
		need.Available(t, err)
	}
	want(t, Address{"lo", netip.MustParseAddr("127.0.0.1")}, "")
	want(t, Address{"lo", netip.MustParseAddr("192.0.2.1")}, "doesn't have 192.0.2.1")
}

func TestPingThisMachine(t *testing.T) {
	err := (Ping{Address: netip.MustParseAddr("127.0.0.1")}).Probe(t.Context())
	if err != nil && strings.Contains(err.Error(), "not permitted") {
		need.Available(t, err)
	}
	if err != nil {
		t.Error(err)
	}
}

// failing is a probe that can be told to fail.
type failing struct{ err error }

func (f *failing) Probe(context.Context) error { return f.err }

// TestHolderOnly: nothing is asked of a node without the group, and one that failed rests for a minute.
func TestHolderOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := &failing{no("nobody listens")}
		h, err := NewHolderOnly(Options{Name: "service", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2}, service)
		if err != nil {
			t.Fatal(err)
		}
		var is atomic.Value
		is.Store(Begin(h.Options()).State)
		ctx, end := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { defer close(ended); h.Run(ctx, func(s CheckState) { is.Store(s.State) }) }()
		after := func(d time.Duration, want State, when string) {
			t.Helper()
			synctest.Sleep(d)
			if got := is.Load(); got != want {
				t.Errorf("%s the check is %v, not %v", when, got, want)
			}
		}
		after(time.Minute, Good, "without the group")
		h.Hold(true)
		after(500*time.Millisecond, Good, "after one bad answer")
		after(time.Second, Bad, "after two")
		h.Hold(false)
		after(rest-time.Second, Bad, "while it rests")
		after(2*time.Second, Good, "after the rest")
		service.err = nil
		h.Hold(true)
		after(time.Minute, Good, "with a service that runs")
		end()
		<-ended
	})
}
