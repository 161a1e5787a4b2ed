package daemon

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
)

func bootOf(node string) arbiter.Boot { return arbiter.Boot{Node: node, Kernel: "k", Incarnation: "i"} }

// viewOf is what db1 knows: db1, db2 and db3 may hold the group "db", and all have just beaten.
func viewOf(in arbiter.Group) *view {
	const ttl = 3 * time.Second
	in.Protection = arbiter.ProtectFence
	r := arbiter.Record{Index: 1, Version: arbiter.Version, Nodes: map[string]arbiter.Node{}, Groups: map[string]arbiter.Group{"db": in}}
	v := &view{
		o:      &Options{Node: "db1", Boot: bootOf("db1"), TTL: ttl},
		ledger: ledger{pulses: claim.Pulses{}, shared: &claim.Shared{}, ttl: ttl},
		roster: roster{byName: map[string]*group{}},
	}
	prio := map[string]uint8{}
	for _, name := range []string{"db1", "db2", "db3"} {
		v.o.Nodes = append(v.o.Nodes, Node{Name: name})
		r.Nodes[name] = arbiter.Node{Boot: bootOf(name), Beat: 1}
		prio[name] = 100
	}
	o := Group{Name: "db", Protection: arbiter.ProtectFence, Member: true, Priority: prio}
	v.roster.add(newGroup(0, o, claim.Config{Group: "db", Self: v.o.Boot, Protection: o.Protection, TTL: ttl, Addresses: o.unique()}))
	v.learn(0, r)
	return v
}

func TestAGroupIsHeldWhileItsHolderBeats(t *testing.T) {
	v := viewOf(arbiter.Group{Epoch: 1, Holder: bootOf("db2")})
	db := v.byName["db"]
	if !v.held(db, "db2", true) {
		t.Error("its holder beats")
	}
	if v.held(db, "db2", false) {
		t.Error("without a quorum nobody knows")
	}
	if v.held(db, "", true) || v.held(db, "db1", true) {
		t.Error("nobody has it, or this node, which has not brought it up")
	}
	v.record.Nodes["db2"] = arbiter.Node{Boot: arbiter.Boot{Node: "db2", Kernel: "next", Incarnation: "i"}, Beat: 2}
	if v.held(db, "db2", true) {
		t.Error("its holder has booted since")
	}
	v.record.Nodes["db2"] = arbiter.Node{Boot: bootOf("db2"), Beat: 1}
	v.now = v.silentAt("db2")
	if v.held(db, "db2", true) {
		t.Error("its holder is silent")
	}
}

func TestAGroupIsBlockedByASuspectThatIsNotProvedOff(t *testing.T) {
	v := viewOf(arbiter.Group{Epoch: 2, Holder: bootOf("db1"), Suspect: bootOf("db2")})
	v.now = v.silentAt("db2")
	in := v.record.Groups["db"]
	if why := v.blocked(in).String(); why != "" {
		t.Errorf("before any fence: %q", why)
	}
	v.record.Fences = []arbiter.Fence{{Target: in.Suspect, State: arbiter.FenceFailed, Outcome: "unknown"}}
	if why := v.blocked(in).String(); !strings.Contains(why, "solevip fence confirm db2") {
		t.Errorf("after one that failed: %q", why)
	}
}

func TestASwitchoverIsPlannedFromWhatIsKnown(t *testing.T) {
	for _, tt := range []struct {
		name     string
		group    arbiter.Group
		to, want string // a node, or part of the refusal
	}{
		{"to the next member", arbiter.Group{Epoch: 1, Holder: bootOf("db1")}, "", "db2"},
		{"to the named one", arbiter.Group{Epoch: 1, Holder: bootOf("db1")}, "db3", "db3"},
		{"to a stranger", arbiter.Group{Epoch: 1, Holder: bootOf("db1")}, "db4", "not a member"},
		{"of a group that nobody holds", arbiter.Group{}, "", "is not held"},
		{"while it moves", arbiter.Group{Epoch: 1, Holder: bootOf("db1"), Next: "db2"}, "db1", "on its way"},
	} {
		m, err := viewOf(tt.group).plan(api.SwitchoverRequest{Group: "db", To: tt.to})
		if got := m.to; err == nil && got != tt.want || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %q, %v", tt.name, got, err)
		}
	}
}

func TestNobodyAliveIsConfirmedDead(t *testing.T) {
	v := viewOf(arbiter.Group{Epoch: 1, Holder: bootOf("db2")})
	if _, err := v.looksDead("db2"); err == nil || !strings.Contains(err.Error(), "signs of life") {
		t.Errorf("a node that beats: %v", err)
	}
	if _, err := v.looksDead("db9"); err == nil {
		t.Error("nobody knows db9")
	}
	v.now = v.silentAt("db2")
	if dead, err := v.looksDead("db2"); err != nil || dead.boot != bootOf("db2") || dead.beat != 1 {
		t.Errorf("a silent node: %+v, %v", dead, err)
	}
}

func TestAnOrderIsRefusedWhereItMustBeAMistake(t *testing.T) {
	v := viewOf(arbiter.Group{Epoch: 1, Holder: bootOf("db2")})
	for _, tt := range []struct {
		name  string
		req   api.FenceOffRequest
		begun orders
		want  string // part of the refusal
	}{
		{"a holder that is well", api.FenceOffRequest{Node: "db2"}, nil, "holds db and is well"},
		{"a holder that is well, by force", api.FenceOffRequest{Node: "db2", Force: true}, nil, ""},
		{"a node that holds nothing", api.FenceOffRequest{Node: "db3"}, nil, ""},
		{"one that is being shot", api.FenceOffRequest{Node: "db3"}, orders{bootOf("db3"): true}, "is being fenced"},
		{"one that nobody knows", api.FenceOffRequest{Node: "db9"}, nil, "knows no node"},
	} {
		_, err := v.order(tt.req, tt.begun)
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

func TestADaemonLeavesWhenNothingIsCutOff(t *testing.T) {
	v := viewOf(arbiter.Group{})
	if why := v.unfinished(orders{bootOf("db2"): true}); !strings.Contains(why, "on an operator's order") {
		t.Errorf("while it carries out an order: %q", why)
	}
	v.byName["db"].posts = 1
	if why := v.unfinished(nil); why != "the post hook of db runs" {
		t.Errorf("while a hook runs: %q", why)
	}
	v.byName["db"].posts = 0
	if why := v.unfinished(nil); why != "" {
		t.Errorf("at rest: %q", why)
	}
}

// A node of an older release does not say why its release was dirty.
func TestAHolderThatReleasedIsNotSaidToHaveFallenSilent(t *testing.T) {
	from := arbiter.Group{Epoch: 3, Holder: bootOf("db1")}
	for why, want := range map[string]string{"it moves to db2": "it could not stop the group", "": "it stopped responding"} {
		after := arbiter.Group{Epoch: 4, Holder: bootOf("db2"), Previous: "db1", Why: why, Evidence: arbiter.PowerOffVerified}
		r := arbiter.Record{Version: 2, Groups: map[string]arbiter.Group{"db": after}}
		p := progress{move: move{from: from, to: "db2"}, group: "db"}
		if err := p.note(r); err != nil {
			t.Fatal(err)
		}
		if got := p.answer(r, time.Second).Cost(); !strings.HasSuffix(got, "because "+want) {
			t.Errorf("after the release %q: %s", why, got)
		}
	}
}
