package claim_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// heldByA is a record in which node a holds the group "db", and b is its backup.
func heldByA(renewals uint64) arbiter.Record {
	a, b := arbiter.Boot{Node: "a", Kernel: "k", Incarnation: "i"}, arbiter.Boot{Node: "b", Kernel: "l", Incarnation: "j"}
	return arbiter.Record{
		Index: renewals, Version: arbiter.Version,
		Nodes:  map[string]arbiter.Node{"a": {Boot: a, Renewals: renewals}, "b": {Boot: b, Renewals: 1}},
		Groups: map[string]arbiter.Group{"db": {Epoch: 1, Holder: a, Protection: arbiter.ProtectLease, Addresses: "10.0.0.1"}},
	}
}

// backupOfA has seen the first beat of a at one second.
func backupOfA() (*claim.Machine, claim.Config) {
	r := heldByA(1)
	c := claim.Config{
		Group: "db", Self: r.Nodes["b"].Boot, Protection: arbiter.ProtectLease, Addresses: "10.0.0.1", Demoted: true,
		TTL: 3 * time.Second, Margin: 100 * time.Millisecond, Shared: &claim.Shared{Pulses: claim.Pulses{}},
	}
	m := claim.New(c)
	c.Shared.Pulses.Observe(time.Second, r)
	m.Step(time.Second, claim.Seen{Record: r})
	return m, c
}

func TestABackupThatSkipsRenewalsTakesOverNeitherSoonerNorLater(t *testing.T) {
	m, c := backupOfA()
	c.Shared.Pulses.Observe(2*time.Second, heldByA(2))
	c.Shared.Pulses.Observe(3*time.Second, heldByA(3))
	for at, wakes := m.Wake(); wakes; at, wakes = m.Wake() {
		m.CatchUp(at, heldByA(3))
		if actions := m.Step(at, claim.Ticked{}); len(actions) > 0 {
			if want := 3*time.Second + claim.Takeover(c.TTL, c.Margin); at != want {
				t.Errorf("%v at %v, want at %v", actions, at, want)
			}
			return
		}
	}
	t.Errorf("it never takes over: %s", m.View().Reason)
}

func TestWhichRecordsABackupSkips(t *testing.T) {
	for _, tt := range []struct {
		name  string
		alter func(r *arbiter.Record, holder *arbiter.Node)
		skips bool
	}{
		{"a beat", func(*arbiter.Record, *arbiter.Node) {}, true},
		{"another group is taken", func(r *arbiter.Record, n *arbiter.Node) {
			r.Groups["web"], n.Down = arbiter.Group{Holder: n.Boot}, "web"
		}, true},
		{"its group is released", func(r *arbiter.Record, _ *arbiter.Node) { r.Groups["db"] = arbiter.Group{Epoch: 1} }, false},
		{"its group is down", func(_ *arbiter.Record, n *arbiter.Node) { n.Down = "db" }, false},
		{"the holder has another ttl", func(_ *arbiter.Record, n *arbiter.Node) { n.TTLMS = 9000 }, false},
		{"the holder is declared dead", func(_ *arbiter.Record, n *arbiter.Node) { n.Fenced = true }, false},
		{"a maintenance", func(r *arbiter.Record, _ *arbiter.Node) { r.Maintenance.On = true }, false},
		{"a fence", func(r *arbiter.Record, _ *arbiter.Node) { r.Fences = []arbiter.Fence{{}} }, false},
	} {
		m, _ := backupOfA()
		r := heldByA(2)
		holder := r.Nodes["a"]
		tt.alter(&r, &holder)
		r.Nodes["a"] = holder
		if skips := claim.Routine(heldByA(1), r) && m.MaySkip(r); skips != tt.skips {
			t.Errorf("%s: skips is %v", tt.name, skips)
		}
	}
}

func TestAHolderSkipsNoRenewalWhileAMemberReportsServices(t *testing.T) {
	for probes, skips := range map[string]bool{
		arbiter.Probes(map[string]arbiter.Probe{"db": arbiter.Stray}):   false,
		arbiter.Probes(map[string]arbiter.Probe{"db": arbiter.Probing}): false,
		arbiter.Probes(map[string]arbiter.Probe{"web": arbiter.Stray}):  true,
	} {
		_, c := backupOfA()
		c.Peers = []string{"a"}
		m, r := claim.New(c), heldByA(1)
		a := r.Nodes["a"]
		a.Probes = probes
		r.Nodes["a"], r.Groups = a, nil
		for _, action := range m.Step(time.Second, claim.Renewed{Sent: time.Second, Record: r}) {
			take := action.(claim.Propose).Command
			r, _ = arbiter.Apply(r, take)
			r.Index++
			m.Step(time.Second, claim.Proposed{Command: take, Sent: time.Second, Record: r})
		}
		if r.Groups["db"].Holder != c.Self || m.MaySkip(r) != skips {
			t.Errorf("%q: skips is %v: %s", probes, m.MaySkip(r), m.View().Reason)
		}
	}
}

// The last check before a power-off asks the machine, so it must see each renewal of its suspect.
func TestNoRecordIsSkippedWhileASuspectIsFenced(t *testing.T) {
	r := heldByA(1)
	a, b := r.Nodes["a"].Boot, r.Nodes["b"].Boot
	r.Groups["db"] = arbiter.Group{Epoch: 1, Holder: a, Protection: arbiter.ProtectFence, Addresses: "10.0.0.1"}
	c := claim.Config{
		Group: "db", Self: b, Protection: arbiter.ProtectFence, Addresses: "10.0.0.1", Demoted: true,
		TTL: 3 * time.Second, Margin: 100 * time.Millisecond, Shared: &claim.Shared{Pulses: claim.Pulses{}},
	}
	m, now := claim.New(c), time.Second
	agree := func(command arbiter.Command) arbiter.Record {
		next, err := arbiter.Apply(r, command)
		if err != nil {
			t.Fatal(err)
		}
		next.Index = r.Index + 1
		r = next
		c.Shared.Pulses.Observe(now, r)
		return r
	}
	fences := false
	var step func(e claim.Event)
	step = func(e claim.Event) {
		for _, action := range m.Step(now, e) {
			switch action := action.(type) {
			case claim.Propose:
				step(claim.Proposed{Command: action.Command, Sent: now, Record: agree(action.Command)})
			case claim.Fence:
				fences = true
			}
		}
	}
	for ; !fences; now += claim.RenewInterval(c.TTL) {
		if now > time.Minute {
			t.Fatalf("it never fences: %s", m.View().Reason)
		}
		step(claim.Renewed{Sent: now, Record: agree(arbiter.Renew{Boot: b})})
	}
	if m.MaySkip(agree(arbiter.Renew{Boot: a})) {
		t.Error("a beat of the suspect is skipped during its fence")
	}
	step(claim.Seen{Record: r})
	step(claim.Fenced{Suspect: a, Outcome: "unknown"})
	if m.MaySkip(agree(arbiter.Renew{Boot: a})) {
		t.Error("a beat of the suspect is skipped between two attempts")
	}
	for fences = false; !fences; now += claim.RenewInterval(c.TTL) {
		if now > 2*time.Minute {
			t.Fatalf("it never tries again: %s", m.View().Reason)
		}
		step(claim.Renewed{Sent: now, Record: agree(arbiter.Renew{Boot: b})})
	}
	step(claim.Seen{Record: agree(arbiter.Release{Group: "db", Boot: a, Epoch: 2})})
	if m.MaySkip(agree(arbiter.Renew{Boot: a})) {
		t.Error("a record is skipped while a fence that was called off has not ended")
	}
}

func TestNearAnswersAsTheWholeRecord(t *testing.T) {
	random, shared := rand.New(rand.NewPCG(1, 2)), &claim.Shared{}
	pool := []string{"10.0.0.1", "10.0.0.11", "10.0.0.2", "10.0.0.3", "fd00::1", "fe80::1%a=eth0", "fe80::1%a=eth1"}
	for range 2000 {
		r := arbiter.Record{Version: arbiter.Version, Groups: map[string]arbiter.Group{}}
		has := map[int][]string{}
		for _, address := range pool {
			i := random.IntN(8)
			has[i] = append(has[i], address)
		}
		for i := range random.IntN(9) {
			r.Groups[fmt.Sprint(i)] = arbiter.Group{
				Epoch: random.Uint64N(3), Addresses: arbiter.Addresses(has[i]...),
				Holder: arbiter.Boot{Node: "a"[:random.IntN(2)]}, Data: arbiter.Data{Primary: "a"[:random.IntN(2)]},
			}
		}
		group, file := fmt.Sprint(random.IntN(8)), arbiter.Addresses(pool[random.IntN(7)], pool[random.IntN(7)])
		answers := func(r arbiter.Record) string {
			name := r.NameOf(group, file, nil)
			other, which := r.InUse(group, file)
			return fmt.Sprintln(name, other, which, r.LastHeld(name, file), r.Available(group, name, file), r.DataIn(group, file), append(r.Unrecorded(group), "")[0])
		}
		if got, want := answers(shared.Near(r, group, file)), answers(r); got != want {
			t.Fatalf("%s with %s in %+v:\n%swant\n%s", group, file, r.Groups, got, want)
		}
	}
}
