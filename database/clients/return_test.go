package clients

import (
	"testing"
	"time"
)

var (
	elsewhere, onMember = Sources{Others: true}, Sources{Members: true}
	working             = Activity{LoggedIn: elsewhere, Busy: elsewhere}
)

// primary is a member that serves.
type primary struct {
	Return
	now time.Duration
}

func (p *primary) run(d time.Duration, a Activity) *primary {
	for range d / SampleEvery {
		p.now += SampleEvery
		p.Tick(p.now, true)
		p.Observe(p.now, a)
	}
	return p
}

func (p *primary) moveFrom(node string, previous *primary) *primary {
	p.NotePrimary(node, previous.Report())
	p.Serve(previous.Report().Epoch + 1)
	return p
}

func newPrimary() *primary {
	p := &primary{}
	p.Serve(1)
	return p
}

func (p *primary) is(t *testing.T, want State) {
	t.Helper()
	if got := p.Report(); got.State != want {
		t.Fatalf("the report is %+v, want the state %q", got, want)
	}
}

func TestOnlyBusyClientsAreAwaited(t *testing.T) {
	every := func(pause time.Duration) *primary {
		p := newPrimary()
		for range 10 {
			p.run(pause-SampleEvery, Activity{}).run(SampleEvery, working)
		}
		return p
	}
	for name, row := range map[string]struct {
		before *primary
		want   State
	}{
		"no client":               {newPrimary().run(time.Minute, Activity{}), ""},
		"an idle pool":            {newPrimary().run(time.Minute, Activity{LoggedIn: elsewhere}), ""},
		"a single query":          {newPrimary().run(SampleEvery, working), ""},
		"a request every 30 s":    {every(30 * time.Second), ""},
		"a request every 10 s":    {every(10 * time.Second), Awaited},
		"busy until 40 s ago":     {newPrimary().run(time.Minute, working).run(40*time.Second, Activity{}), Awaited},
		"busy until a minute ago": {newPrimary().run(time.Minute, working).run(time.Minute, Activity{}), ""},
	} {
		t.Run(name, func(t *testing.T) { new(primary).moveFrom("db1", row.before).is(t, row.want) })
	}
}

func TestClientsAreMissingAfter20Seconds(t *testing.T) {
	p := new(primary).moveFrom("db1", newPrimary().run(time.Minute, working))
	p.now += time.Hour
	p.Tick(p.now, false) // a slow hook keeps the VIP down
	p.run(ReturnTime, Activity{}).is(t, Awaited)
	p.run(SampleEvery, Activity{}).is(t, Missing)
	p.run(time.Hour, Activity{LoggedIn: onMember, Busy: onMember}).is(t, Missing)
	p.Return = Resume(p.Saved())
	p.Serve(2)
	p.Serve(3) // a restart in place
	p.run(time.Minute, Activity{}).is(t, Missing)
	p.run(SampleEvery, Activity{LoggedIn: elsewhere}).is(t, "")
}

func TestAClientOnAMemberMayBeTheOnlyOne(t *testing.T) {
	local := Activity{LoggedIn: onMember, Busy: onMember}
	new(primary).moveFrom("db1", newPrimary().run(time.Minute, local)).run(SampleEvery, local).is(t, "")
}

func TestTheWayBackOutlastsAFurtherMove(t *testing.T) {
	second := new(primary).moveFrom("db1", newPrimary().run(time.Minute, working)).run(time.Hour, Activity{})
	third := new(primary).moveFrom("db2", second).run(time.Minute, Activity{})
	if third.is(t, Missing); third.Report().LastOn != "db1" {
		t.Errorf("the way back leads to %s", third.Report().LastOn)
	}
	third.Dismiss()
	third.run(time.Minute, Activity{}).is(t, "")
	second.moveFrom("db3", third).is(t, "")
}

func TestARestartInPlaceIsNoMove(t *testing.T) {
	p := new(primary).moveFrom("db1", newPrimary().run(time.Minute, working)).run(time.Minute, working)
	p.Serve(3)
	p.is(t, "")
}

func TestANodeThatSeesNoClientsStopsWaiting(t *testing.T) {
	p := new(primary).moveFrom("db1", newPrimary().run(time.Minute, working))
	p.Tick(time.Second, true)
	p.Tick(3*time.Minute, true)
	p.is(t, "")
}
