package arbiter

import (
	"errors"
	"strings"
	"testing"
)

func TestAnImportRefusesWhatNoExportGives(t *testing.T) {
	a := Boot{Node: "a", Kernel: "k", Incarnation: "i"}
	for name, spoil := range map[string]func(*Record){
		"no origin":          func(r *Record) { r.Origin = Origin{} },
		"an older version":   func(r *Record) { r.Version = withSeal - 1 },
		"a newer version":    func(r *Record) { r.Version = Version + 1 },
		"a seal":             func(r *Record) { r.Seal.ID = "s" },
		"a holder":           func(r *Record) { r.Groups = map[string]Group{"db": {Holder: a}} },
		"an open fence":      func(r *Record) { r.Fences = []Fence{{State: FenceOpen}} },
		"thousands of shots": func(r *Record) { r.Fences = make([]Fence, 2000) },
		"a long history":     func(r *Record) { r.History = History(strings.Repeat("\n", maxHistory+1)) },
	} {
		r := Imported(Record{}, "i")
		spoil(&r)
		if _, err := Apply(Record{}, Import{Node: "a", Record: r}); RefusedAs(err) != Unacceptable {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Nodes of version 1 did not say what they know. Its holders are suspects, and a person names the writer.
func TestABackupOfAFormerVersionIsImportedAsTheOldestVersion(t *testing.T) {
	a := Boot{Node: "a", Kernel: "k", Incarnation: "i"}
	for version := range OldestVersion {
		backup := Record{Version: version, Nodes: map[string]Node{"a": {Boot: a, Knows: version}}, Groups: map[string]Group{"db": {Epoch: 4, Holder: a, Data: Data{Primary: "a"}}}}
		r, err := Apply(Record{}, Import{Node: "a", Record: Imported(backup, "i", "db")})
		if g := r.Groups["db"]; err != nil || r.Version != OldestVersion || g.Suspect != a || g.Epoch <= 4 ||
			g.Data.Primary != "" {
			t.Fatalf("version %d: %+v, %v", version, r, err)
		}
		if _, err := Apply(r, Register{Boot: a, Knows: version}); err == nil {
			t.Errorf("a node that knows version %d is registered", version)
		}
	}
}

func TestErrSealedMatchesOnlyThatRefusal(t *testing.T) {
	_, sealed := Apply(Record{Seal: Seal{ID: "s"}}, Take{})
	_, other := Apply(Record{}, Take{})
	if !errors.Is(sealed, ErrSealed) || other == nil || errors.Is(other, ErrSealed) {
		t.Errorf("sealed: %v; not sealed: %v", sealed, other)
	}
}
