package arbiter

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// switchingPair is a pair of a and b, which change roles.
type switchingPair struct {
	t *testing.T
	r Record
}

func newSwitchingPair(t *testing.T, version int) *switchingPair {
	db := Group{Protection: ProtectFence, Data: Data{Primary: "a", Standby: "b", RunID: "1"}}
	r := Record{Version: version, Nodes: map[string]Node{}, Groups: map[string]Group{"db": db}}
	for _, node := range []string{"a", "b"} {
		boot := Boot{Node: node, Kernel: "1", Incarnation: "1"}
		r.Nodes[node] = Node{Boot: boot, Servers: Servers(map[string]Served{"db": {RunID: "1"}})}
	}
	return &switchingPair{t, r}
}

func (p *switchingPair) must(next Record, err error) {
	p.t.Helper()
	if p.r = next; err != nil {
		p.t.Fatal(err)
	}
}

// swap promotes the standby at a position, and makes the previous primary its standby.
func (p *switchingPair) swap(position string) {
	p.t.Helper()
	g := p.r.Groups["db"]
	g.Holder, g.Epoch = p.r.Nodes[g.Data.Standby].Boot, g.Epoch+1
	open := SetPrimary{Group: "db", Boot: g.Holder, Epoch: g.Epoch, RunID: "1", Position: position}
	p.must(open.apply(p.r.withGroup("db", g)))
	pair := AddStandby{Group: "db", Boot: g.Holder, Epoch: g.Epoch, Standby: g.Data.Primary, RunID: "1", Seen: g.Data.Serial + 1}
	p.must(pair.apply(p.r))
}

func (p *switchingPair) past() []Promotion { return p.r.Groups["db"].Data.PastPromotions() }

func TestPromotionsOutlastTheReturnOfThePreviousPrimary(t *testing.T) {
	for version, want := range map[int][]Promotion{
		withPromotions - 1: nil,
		withPromotions:     {{"b", "second,\nline"}, {"a", "first"}},
	} {
		p := newSwitchingPair(t, version)
		p.swap("first")
		p.swap("second,\nline")
		if got := p.past(); !slices.Equal(got, want) {
			t.Errorf("version %d: %v, want %v", version, got, want)
		}
	}
}

func TestPromotionsAreBounded(t *testing.T) {
	p := newSwitchingPair(t, Version)
	for i := range 20 {
		p.swap(strconv.Itoa(i))
	}
	if got := p.past(); len(got) != MaxPromotions || got[0].Position != "19" {
		t.Errorf("after 20 promotions: %v", got)
	}
	long := strings.Repeat("x", maxPosition)
	if p.swap(long); !slices.Equal(p.past(), []Promotion{{"a", long}}) {
		t.Errorf("%d promotions with the longest position", len(p.past()))
	}
}

func TestAnOperatorsDecisionEndsThePromotions(t *testing.T) {
	p := newSwitchingPair(t, Version)
	p.swap("first")
	g := p.r.Groups["db"]
	if got := g.Data.asAttached(g, "copy").PastPromotions(); got != nil {
		t.Errorf("after an attach: %v", got)
	}
	gap, err := DropStandby{Group: "db", Boot: g.Holder, Epoch: g.Epoch, Gap: true}.apply(p.r)
	if got := gap.Groups["db"].Data.PastPromotions(); got != nil || err != nil {
		t.Errorf("after a gap in the log: %v, %v", got, err)
	}
	g.Holder = Boot{}
	p.must(AcceptLoss{Group: "db", To: "a", Epoch: g.Epoch, Operator: "o", Reason: "r"}.apply(p.r.withGroup("db", g)))
	if got := p.past(); got != nil {
		t.Errorf("after an accepted loss: %v", got)
	}
}
