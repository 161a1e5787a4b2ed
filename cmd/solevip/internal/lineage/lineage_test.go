package lineage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode"
)

var (
	onRaft   = Place{Backend: Raft, Cluster: "shop"}
	onEtcd   = Place{Backend: Etcd, Cluster: "shop", Prefix: "/solevip/"}
	atRemote = Place{Backend: Remote, Cluster: "shop"}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ledgerOf is a ledger that began empty, and whose node db1 has an incarnation.
func ledgerOf(incarnation string) arbiter.Record {
	db1 := arbiter.Boot{Node: "db1", Kernel: "k", Incarnation: incarnation}
	return arbiter.Record{Version: 3, Nodes: map[string]arbiter.Node{"db1": {Boot: db1}}, Groups: map[string]arbiter.Group{"web": {Epoch: 5, Holder: db1}}}
}

func sealed(r arbiter.Record, id string) arbiter.Record {
	r.Seal = arbiter.Seal{ID: id}
	return r
}

func in(ledgers ...arbiter.Record) (n Note) {
	for _, r := range ledgers {
		n = n.Seeing(onRaft, "", r)
	}
	return n
}

func TestWhichLedgersDescend(t *testing.T) {
	first := ledgerOf("i1")
	export := sealed(first, "s1")
	second := arbiter.Imported(export, "second")
	third := arbiter.Imported(sealed(second, "s2"), "third")
	for name, row := range map[string]struct {
		note Note
		r    arbiter.Record
		want error
	}{
		"the import of its sealed ledger":              {in(export), second, nil},
		"the same, though it was down for the seal":    {in(first), second, nil},
		"two moves that it has missed":                 {in(first), third, nil},
		"the import of a backup":                       {in(first), arbiter.Imported(first, "restored"), nil},
		"a backup from before its last reboot":         {in(first, ledgerOf("i2")), arbiter.Imported(first, "restored"), nil},
		"a directory of the former release":            {Note{}, second, nil},
		"a move that was called off after it had left": {in(export, second), arbiter.Imported(export, "back").After(1), nil},
		"an empty ledger":                              {in(first), arbiter.Record{}, errEmpty},
		"a ledger that began empty":                    {in(first), ledgerOf("i1"), errOriginal},
		"the sealed ledger that it has left":           {in(export, second), export, errOriginal},
		"an imported ledger that it has left":          {in(second, third), second, errOlder},
		"a second import of the same sealed export":    {in(export, second), arbiter.Imported(export, "again"), errOlder},
		"a ledger that it was made to forget":          {in(second, first), second, errOlder},
		"another cluster with the same names":          {in(first), arbiter.Imported(ledgerOf("staging"), "theirs"), errUnrelated},
	} {
		if got := row.note.Descends("db1", row.r); !errors.Is(got, row.want) {
			t.Errorf("%s: %v, want %v", name, got, row.want)
		}
	}
}

// leave has a backend of the former release leave its trace, each later than the one before.
func leave(t *testing.T, dir string, places ...Place) {
	t.Helper()
	for i, p := range places {
		path := filepath.Join(dir, map[string]string{Raft: raftLog, Etcd: etcdFile, Remote: remoteFile}[p.Backend])
		switch p.Backend {
		case Raft:
			_, err := raftnode.Import(dir, "db1", p.Cluster, arbiter.Record{}, nil)
			must(t, err)
		case Etcd:
			must(t, os.WriteFile(path, []byte(`{"format":1,"ledger":"L","cluster":"`+p.Cluster+`","prefix":"`+p.Prefix+`"}`), 0o600))
		default:
			must(t, os.WriteFile(path, []byte(`{"ledger":"L"}`), 0o600))
		}
		must(t, os.Chtimes(path, time.Time{}, time.Unix(int64(1e9+i), 0)))
	}
}

// joins reports whether a node takes part in the ledger at a place, which has this record.
func joins(t *testing.T, dir string, named Place, r arbiter.Record) bool {
	t.Helper()
	n, err := Read(dir)
	must(t, err)
	d := Check(dir, n, named)
	return d == nil || d.Settle("db1", r) == nil
}

func TestADirectoryBelongsToOnePlace(t *testing.T) {
	places := []Place{onRaft, onEtcd, atRemote, {Raft, "bank", ""}, {Etcd, "bank", "/solevip/"}, {Etcd, "shop", "/other/"}, {Remote, "bank", ""}}
	for _, own := range places[:3] {
		dir := t.TempDir()
		leave(t, dir, own)
		for _, release := range []string{"former", "this"} {
			for _, named := range places {
				r := arbiter.Record{}
				if named == own {
					r = ledgerOf("i1")
				}
				if got := joins(t, dir, named, r); got != (named == own) {
					t.Errorf("%s release, in %v: joins %v: %t", release, own, named, got)
				}
			}
			must(t, Note{}.Seeing(own, "", ledgerOf("i1")).Write(dir))
		}
		former, err := Forget(dir)
		must(t, err)
		if kept, _ := os.ReadDir(former); len(kept) != 1 {
			t.Errorf("of %v is kept: %v", own, kept)
		}
		for _, named := range places {
			if !joins(t, dir, named, arbiter.Record{}) {
				t.Errorf("it has forgotten %v, and refuses %v", own, named)
			}
		}
	}
}

func TestOfTwoTracesTheLaterOneCounts(t *testing.T) {
	for _, order := range [][2]Place{{onRaft, onEtcd}, {onEtcd, onRaft}, {onRaft, atRemote}, {atRemote, onEtcd}} {
		dir := t.TempDir()
		leave(t, dir, order[:]...)
		if joins(t, dir, order[0], ledgerOf("i1")) || !joins(t, dir, order[1], ledgerOf("i1")) {
			t.Errorf("it went from %v to %v, and doesn't stay there", order[0], order[1])
		}
	}
}

func TestANodeWithoutItsRaftDiskRejoinsOnlyItsLedger(t *testing.T) {
	dir, export := t.TempDir(), sealed(ledgerOf("i1"), "s1")
	own := arbiter.Imported(export, "second")
	must(t, in(export, own).Write(dir))
	for name, row := range map[string]struct {
		r    arbiter.Record
		want bool
	}{
		"its own":                          {own, true},
		"a restore without an origin":      {arbiter.Restored(own), true},
		"an empty one":                     {arbiter.Record{}, false},
		"a second import of an old export": {arbiter.Imported(export, "again"), false},
	} {
		if got := joins(t, dir, onRaft, row.r); got != row.want {
			t.Errorf("%s: joins: %t", name, got)
		}
	}
}
