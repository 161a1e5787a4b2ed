package standbys

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

func TestWhoseAConnectionIs(t *testing.T) {
	own, other := netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.1.0.2")
	standby := dbstate.Peer{Node: "b", Address: netip.AddrPortFrom(own, 5432)}
	e := dbstate.Expected{Standby: standby, Members: []dbstate.Peer{standby}}
	const who = StandbyPrefix + "L"
	for _, row := range []struct {
		name  string
		from  netip.Addr
		heard Receiver
		is    bool
	}{
		{"the standby from another of its addresses", other, Receiver{Known: true, Name: who, Received: 7}, true},
		{"a standby that can't be asked", own, Receiver{}, true},
		{"a copy on the machine of a standby that is down", own, Receiver{Known: true}, false},
		{"a copy while the standby's machine is off", other, Receiver{}, false},
		{"a copy while the standby hasn't noticed that it is cut off", other,
			Receiver{Known: true, Name: who, Received: 6}, false},
	} {
		all := []Sender{{id: "1", Name: who, From: row.from, streaming: true, flushed: 7}}
		a := Census{}.Next(all, e.Members, []Receiver{row.heard}).Classify(all, []string{who}, e)
		if slices.Equal(a.Addresses(), []netip.Addr{own}) != row.is || (len(a.Impostors) == 0) != row.is {
			t.Errorf("%s: %+v", row.name, a)
		}
	}
}

func TestAnEvictedCopyDoesNotPassForTheStandbyBeforeTheCensus(t *testing.T) {
	standby := dbstate.Peer{Node: "b", Address: netip.MustParseAddrPort("10.0.0.2:5432")}
	e := dbstate.Expected{Standby: standby, Members: []dbstate.Peer{standby}}
	const old, current = StandbyPrefix + "L_old", StandbyPrefix + "L_new"
	all := []Sender{{id: "1", Name: old, From: standby.Address.Addr(), streaming: true}}
	for name, row := range map[string]struct {
		awaited []string
		want    int
	}{
		"the name is withdrawn":   {[]string{current}, 0},
		"the name is still valid": {[]string{current, old}, 1},
		"commits wait for nobody": {[]string{Nobody}, 1},
		"commits don't wait":      {nil, 1},
	} {
		if got := (Census{}).Classify(all, row.awaited, e).Addresses(); len(got) != row.want {
			t.Errorf("%s: %v count as connected", name, got)
		}
	}
}

func TestOnlySolevipsOwnSettingNamesAStandby(t *testing.T) {
	for value, want := range map[string]int{
		`"solevip_nobody"`: 1,
		`"solevip_partner_A_x1", "solevip_partner_A"`: 2,
		`"solevip_partner_A", "solevip_partner_B"`:    0,
		`ANY 1 ("solevip_partner_A")`:                 0,
		`"*"`:                                         0,
	} {
		if got := AwaitedIn(value); len(got) != want {
			t.Errorf("%s names %q", value, got)
		}
	}
}

func TestAnImpostorCostsTheStandbyItsName(t *testing.T) {
	const who = StandbyPrefix + "A"
	names := Connected{awaited: []string{who}, Impostors: []Sender{{Name: strings.ToUpper(who)}}}.ShouldAwait()
	if len(names) != 1 || names[0] == who || IncarnationOf(names[0]) != "A" {
		t.Errorf("commits should wait for %q", names)
	}
}

func TestWhenACensusNeedsNoMoreAnswers(t *testing.T) {
	members := []dbstate.Peer{{Address: netip.MustParseAddrPort("10.0.0.2:5432")}, {Address: netip.MustParseAddrPort("10.0.0.3:5432")}}
	b := Sender{id: "1", Name: "b", From: members[0].Address.Addr()}
	c := Sender{id: "2", Name: "c", From: members[1].Address.Addr()}
	knowsC := Census{}.Next([]Sender{c}, members, []Receiver{{}, {Known: true, Name: "c"}})
	for name, row := range map[string]struct {
		last Census
		all  []Sender
		want bool
	}{
		"the silent member has no connection": {Census{}, []Sender{b}, true},
		"its old connection lingers":          {knowsC, []Sender{c, b}, true},
		"it has a new connection":             {Census{}, []Sender{b, c}, false},
		"it may be a copy of the other":       {Census{}, []Sender{{id: "3", Name: "b", From: c.From}}, false},
		"two connections have one name":       {Census{}, []Sender{b, {id: "3", Name: "b", From: b.From}}, false},
	} {
		if got := row.last.Explains(row.all, members, []Receiver{{Known: true, Name: "b"}, {}}); got != row.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
