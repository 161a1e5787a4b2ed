package db_test

import (
	"flag"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

var (
	all      = flag.Bool("db.all", false, "play all scenarios, and crash the new primary after each")
	onlyKind = flag.String("db.kind", "", "play with mariadb, mysql or postgresql only")
	onlyName = flag.String("db.scenario", "", "play only the scenarios whose names have this text")
	stories  = flag.Bool("db.stories", false, "tell what happened, also when nothing is wrong")
)

// chosen says that the flags have let a scenario through.
var chosen atomic.Bool

func skipUnlessChosen(t testing.TB, o options) {
	t.Helper()
	if *onlyKind != "" && *onlyKind != o.kind() || !strings.Contains(t.Name(), strings.ReplaceAll(*onlyName, " ", "_")) {
		tier.Skip(t, tier.Elsewhere, "-db.kind or -db.scenario names others")
	}
	chosen.Store(true)
}

// TestScenarios plays them.
func TestScenarios(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, s := range scenarios {
		if !s.short && !*all {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			newBed(t, builtIn{}, s.o).mustKeep(s)
		})
	}
}

// mustKeep fails unless the promise was kept.
func (b *bed) mustKeep(s scenario) {
	b.t.Helper()
	v := b.play(s)
	if v.lost > 0 && !s.accepted || v.vanished > 0 && !s.accepted || v.twice > 0 || v.both > 0 {
		b.t.Errorf("%d acknowledged writes lost, %d read and gone, %d there twice, two writable servers for %v", v.lost, v.vanished, v.twice, v.both)
	}
}

// play has a scenario befall a bed, and judges. Then the partner has all, too, and keeps it when
// the writer dies.
func (b *bed) play(s scenario) verdict {
	b.t.Helper()
	primary := b.primaryNode()
	s.befall(b, primary, lab.Other(primary))
	b.whole()
	primary = b.flows("in the end")
	v := b.judged(primary)
	if b.production != nil {
		v.note += " " + b.judgeProduction(primary)
		b.stays(primary, "while nothing befell it")
	}
	if *all {
		next := lab.Other(primary)
		if b.Third {
			next = b.databaseStatus(primary).Standby
		}
		b.must(b.PowerOff(primary))
		if b.never {
			time.Sleep(2 * ttl)
			b.must(b.PowerOn(primary))
		}
		primary = next
		b.takenBy(primary)
	}
	b.load.end()
	last := b.judged(primary)
	v.name, v.acked, v.lost, v.vanished, v.twice, v.both = s.name, last.acked, max(v.lost, last.lost), max(v.vanished, last.vanished), max(v.twice, last.twice), last.both
	report(v)
	b.t.Log(v)
	return v
}

// TestKeepalived shows that the judge finds what is lost: the usual script promotes whatever it
// finds, and a master that is isolated stays one.
func TestKeepalived(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	rivals := []scenario{
		{name: "01 primary's power cut", befall: func(b *bed, primary, standby string) {
			b.must(b.PowerOff(primary))
			b.takenBy(standby)
		}},
		{name: "09 standby behind, primary's power cut", befall: func(b *bed, primary, standby string) {
			b.fallBehind(standby)
			b.must(b.PowerOff(primary))
			b.takenBy(standby)
		}},
		{name: "13 primary isolated, its clients still connected", befall: func(b *bed, primary, standby string) {
			b.must(b.Cut(b.FromPeers(primary)...))
			b.await(standby+" is open", func() bool { closed, err := b.do(standby, b.engine.say(closed)...); return err == nil && closed == "0" })
			b.more(500)
		}},
	}
	for _, s := range rivals {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			b := newBed(t, keepalived{}, s.o)
			primary := b.primaryNode()
			standby := lab.Other(primary)
			s.befall(b, primary, standby)
			b.load.end()
			v := b.judged(standby)
			v.name = s.name
			report(v)
			if s.name[:2] != "01" && v.lost == 0 {
				t.Error("the judge found nothing lost, though the new primary lacks writes")
			}
			if s.name[:2] == "13" && v.both == 0 {
				t.Error("the judge found no time with two writable servers, though both took writes")
			}
		})
	}
}
