package config

import (
	"slices"
	"testing"
	"time"
)

const (
	withWatchdog = "watchdog: {device: /dev/watchdog}"
	onEtcd       = "ledger: {backend: etcd, etcd: {endpoints: [https://10.0.0.21:2379], tls: {ca: /ca}}}"
)

func TestDefaultTTL(t *testing.T) {
	for _, row := range []struct {
		name, cluster, group, sections, virtual string
		want                                    time.Duration
	}{
		{name: "physical machines", want: 3 * time.Second},
		{name: "one virtual member", virtual: "b", want: 10 * time.Second},
		{name: "a virtual arbiter is never fenced", virtual: "d", want: 3 * time.Second},
		{name: "nor is a member under a lease", group: "protection: lease", virtual: "a", want: 3 * time.Second},
		{name: "etcd", sections: onEtcd, want: 4 * time.Second},
		{name: "etcd and a virtual member", sections: onEtcd, virtual: "a", want: 10 * time.Second},
		{name: "a watchdog", cluster: withWatchdog, want: 10 * time.Second},
		{name: "a watchdog that fits the short ttl", cluster: "watchdog: {device: /dev/watchdog, timeout: 1s}",
			want: 3 * time.Second},
		{name: "a watchdog that needs the long one", cluster: "watchdog: {device: /dev/watchdog, timeout: 4s}",
			want: 10 * time.Second},
		{name: "the file wins", sections: "ledger: {ttl: 3s}", cluster: withWatchdog, virtual: "a",
			want: 3 * time.Second},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := parseBare(t, row.cluster, row.group, row.sections)
			c = WithDefaultTTL(c, DefaultTTL(c, func(node string) bool { return node == row.virtual }))
			if c.Timing.TTL != row.want {
				t.Errorf("the ttl is %v, want %v", c.Timing.TTL, row.want)
			}
		})
	}
}

// times lists everything that follows from the ttl.
func times(c Config) []time.Duration {
	t := c.Timing
	all := []time.Duration{
		c.Ledger.TTL, c.Ledger.Margin, t.TTL, t.Margin, t.RenewInterval, t.Heartbeat, t.Takeover,
		c.Cluster.Watchdog.Timeout, c.Groups[0].Hooks.Demote.Timeout,
	}
	for _, n := range c.Cluster.Nodes[:3] {
		all = append(all, n.Watchdog.Timeout)
	}
	return all
}

func TestADefaultTTLGivesTheTimesOfAWrittenOne(t *testing.T) {
	const lease = "protection: lease\n    hooks: {demote: {path: /demote"
	for _, row := range []struct{ name, cluster, group, margin string }{
		{"all follow", withWatchdog, lease + "}}", ""},
		{"all are written", "watchdog: {device: /dev/watchdog, timeout: 1s}", lease + ", timeout: 2s}}",
			"margin: 250ms"},
	} {
		for _, ttl := range []time.Duration{etcdTTL, LongTTL} {
			short := parseBare(t, row.cluster, row.group, "ledger:\n  backend: raft\n  "+row.margin)
			written := parseBare(t, row.cluster, row.group, "ledger:\n  ttl: "+ttl.String()+"\n  "+row.margin)
			before, long := times(short), WithDefaultTTL(short, ttl)
			if got, want := times(long), times(written); !slices.Equal(got, want) {
				t.Errorf("%s at %v: got %v, want %v", row.name, ttl, got, want)
			}
			if !slices.Equal(times(short), before) || !slices.Equal(times(WithDefaultTTL(long, ShortTTL)), before) {
				t.Errorf("%s at %v: the original has changed, or can't be had again", row.name, ttl)
			}
		}
	}
}

func TestACopyOfTheDefaultEvidenceKeepsItsMeaning(t *testing.T) {
	omitted := parseBare(t, "", "", "").Groups[0]
	const list = "accept: [released, new-boot-physical, power-off-verified, operator-attested]"
	copied := parseBare(t, "", list, "").Groups[0]
	if !slices.Equal(copied.Accept, omitted.Accept) || copied.NewBootAnywhere || !copied.CountsNewBoot() {
		t.Errorf("got %v, on virtual machines too: %t", copied.Accept, copied.NewBootAnywhere)
	}
}
