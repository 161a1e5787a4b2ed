package db_test

import (
	"cmp"
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// protection is what a bed's group needs for a failover.
type protection string

const (
	underFence      protection = "fence"
	underLease      protection = "lease"            // the file has no fence device
	standbyDetached protection = "standby-detached" // fence, with this evidence in accept
)

var onlyProtection = flag.String("db.protection", "", "play under fence, lease or standby-detached, and skip the scenarios that need another protection")

// protect chooses a bed's protection, and sets it in the lab's options.
func protect(t testing.TB, lo *lab.Options, o options) protection {
	t.Helper()
	wanted := protection(*onlyProtection)
	p := cmp.Or(o.protection, wanted, underFence)
	switch {
	case !slices.Contains([]protection{"", underFence, underLease, standbyDetached}, wanted):
		t.Fatalf("-db.protection is %s, %s or %s", underFence, underLease, standbyDetached)
	case wanted != "" && p != wanted, p != underFence && lo.Program != lab.Solevip:
		tier.Skip(t, tier.Elsewhere, "-db.protection names another")
	case p == underLease:
		lo.Protection = string(p)
	case p == standbyDetached:
		lo.Group = append(lo.Group, "accept: [standby-detached]")
	}
	return p
}

// twoPrimaries is how long two servers were writable. Without a power fence a former primary may
// stay writable, so only acknowledged writes count there.
func (p protection) twoPrimaries(sights []sight) time.Duration {
	if p == underFence {
		return bothWritable(sights)
	}
	return lab.TwoAtOnce(open(sights, byWrites))
}

// managedBy is the bed's entry in the table's column "by".
func (b *bed) managedBy() string {
	if b.protection == underFence {
		return b.by.String()
	}
	return b.by.String() + ", " + string(b.protection)
}

// nobodyWasFenced checks that only the scenario has powered machines off.
func (b *bed) nobodyWasFenced() {
	events, err := b.Events()
	if err != nil {
		b.t.Error(err)
	}
	for _, e := range events {
		if strings.HasSuffix(e.Text, "by its BMC") {
			b.t.Errorf("under protection %s: %s", b.protection, e.Text)
		}
	}
}

func TestJudgeOnAWritableFormerPrimary(t *testing.T) {
	seen := func(server string, by source, ms int) sight {
		return sight{server: server, source: by, open: true, from: at(ms), to: at(ms + 1)}
	}
	writable := []sight{
		seen("db1", byWrites, 0), seen("db2", byWrites, 10), seen("db2", byWrites, 30),
		seen("db1", byAsking, 0), seen("db2", byAsking, 10), seen("db2", byAsking, 30), seen("db1", byAsking, 20),
	}
	for _, p := range []protection{underFence, underLease, standbyDetached} {
		if found := p.twoPrimaries(writable) > 0; found != (p == underFence) {
			t.Errorf("%s: a writable server that acknowledges nothing counts: %v", p, found)
		}
		if p.twoPrimaries(append(writable, seen("db1", byWrites, 20))) == 0 {
			t.Errorf("%s: a write that the former primary acknowledged doesn't count", p)
		}
	}
}
