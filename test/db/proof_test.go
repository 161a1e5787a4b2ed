package db_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// kinds is a set of kinds of server.
type kinds int

const (
	onMariaDB kinds = 1 << iota
	onMySQL
	onPostgreSQL

	withBinaryLog = onMariaDB | onMySQL
	onAll         = withBinaryLog | onPostgreSQL
)

var eachKind = []kinds{onMariaDB, onMySQL, onPostgreSQL}

// with is a scenario as one kind of server plays it.
func (s scenario) with(kind kinds) scenario {
	s.name += map[kinds]string{onMariaDB: " (MariaDB)", onMySQL: " (MySQL)", onPostgreSQL: " (PostgreSQL)"}[kind]
	s.o.mysql, s.o.postgresql = kind == onMySQL, kind == onPostgreSQL
	return s
}

// TestEveryKindPlaysTheScenarios needs neither root nor a server.
func TestEveryKindPlaysTheScenarios(t *testing.T) {
	engines := map[reflect.Type]string{}
	for _, k := range dbkind.All() {
		i := slices.IndexFunc(eachKind, func(kind kinds) bool { return scenario{}.with(kind).o.kind() == k.Name })
		if i < 0 || onAll&eachKind[i] == 0 {
			t.Errorf("no scenario is played with %s: add it to eachKind, onAll, scenario.with and options.kind", k.Name)
			continue
		}
		engine := reflect.TypeOf(scenario{}.with(eachKind[i]).o.engine(builtIn{}))
		if other, shared := engines[engine]; shared {
			t.Errorf("%s is played with the server of %s: implement engine for it, and return that from options.engine", k.Name, other)
		}
		engines[engine] = k.Name
	}
}

// playOn plays a scenario on the short kinds of server, and with -db.all also on the long ones.
func playOn(t *testing.T, long, short kinds, by manager, s scenario) {
	played := short
	if *all {
		played |= long
	}
	for _, kind := range eachKind {
		if played&kind == 0 {
			continue
		}
		s := s.with(kind)
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			newBed(t, by, s.o).mustKeep(s)
		})
	}
}

// inTurn plays several faults on one bed, which is made whole and judged between them.
func inTurn(faults ...befall) befall {
	return func(b *bed, primary, standby string) {
		for i, fault := range faults {
			if i > 0 {
				b.whole()
				primary = b.flows("between two faults")
				standby = lab.Other(primary)
				b.isComplete(primary)
			}
			fault(b, primary, standby)
		}
	}
}

// patient is long enough for a scenario to cut the writer's power before that goes on alone.
const patient = "20s"

// TestProof plays the situations in which "may take over" needs fresh proof. Without -db.all,
// it plays a few of them in turn on one bed for each kind of server.
func TestProof(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	backup, answering := neverStandsIn((*bed).startBackup), neverStandsIn((*bed).startAnswering)
	for _, tt := range []struct {
		name        string
		long, short kinds
		o           options
		befall      befall
	}{
		{"40 primary's log is switched off", withBinaryLog, 0, options{}, logIsSwitchedOff},
		{"41 standby's applier is stopped", onAll, 0, options{}, applierIsStopped},
		{"41 standby's applier waits for a lock", onAll, 0, options{}, applierIsBlocked},
		{"42 a backup of the standby is started", onAll, 0, options{alone: patient}, backup},
		{"42 a backup of the standby is started, never alone", onAll, 0, options{alone: "never"}, backup},
		{"43 a stranger acknowledges", onAll, 0, options{alone: patient}, answering},
		{"43 a stranger acknowledges, never alone", onAll, 0, options{alone: "never"}, answering},
		{"43 a stranger acknowledges during maintenance", onAll, 0, options{alone: "never"}, evictedInMaintenance},
		{"44 readers of the log, and host names", onAll, 0, options{names: true}, readersChangeNothing},
		{"45 a filter on the standby", withBinaryLog, 0, options{}, filterOnStandby},
		{"45 a filter on the standby, never alone", withBinaryLog, 0, options{alone: "never"}, filterWhileNeverAlone},
		{"45 a standby keeps replicating with an errant transaction", onMySQL, 0, options{}, errantWhileReplicating},
		{"46 commits aren't synced", onAll, 0, options{}, syncIsSwitchedOff},
		{"47 primary returns with an older backup", onAll, 0, options{}, returnsWithBackup},
		{"47 primary returns with an empty disk", onAll, 0, options{}, returnsEmpty},
		{"48 old primary returns to an archive", onPostgreSQL, 0, options{alone: patient, archive: true},
			oldPrimaryMeetsArchive},
		{"49 third member has commits that nobody acknowledged", onAll, 0, options{alone: patient, third: true}, thirdHasTail},

		{"50 readers, no log, an older backup", 0, onMariaDB, options{names: true}, inTurn(readersChangeNothing, logIsSwitchedOff, returnsWithBackup)},
		{"50 a stopped applier, a filter", 0, onMySQL, options{}, inTurn(applierIsStopped, filterOnStandby)},
		{"50 an archive, a started backup", 0, onPostgreSQL, options{alone: patient, archive: true}, inTurn(oldPrimaryMeetsArchive, backup)},
	} {
		playOn(t, tt.long, tt.short, builtIn{}, scenario{name: tt.name, o: tt.o, befall: tt.befall})
	}
	playOn(t, onAll, 0, builtIn{},
		scenario{name: "47 lone primary returns with an older backup", accepted: true,
			befall: lonePrimaryReturnsWithBackup})
}
