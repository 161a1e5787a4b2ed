package sim

import (
	"maps"

	"github.com/solevip/solevip/arbiter"
)

// Ledgers that do something else than they should.

// withoutSuspect is a record in which a group's suspect is nobody.
func withoutSuspect(r *arbiter.Record, group string) {
	groups := map[string]arbiter.Group{}
	for name, g := range r.Groups {
		if name == group {
			g.Suspect = arbiter.Boot{}
		}
		groups[name] = g
	}
	r.Groups = groups
}

func takeAnyRenewal(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	if t, ok := c.(arbiter.Take); ok {
		t.Seen.Renewals = arbiter.See(r, t.Group).Renewals
		c = t
	}
	return arbiter.Apply(r, c)
}

func forgetSuspect(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	next, err := arbiter.Apply(r, c)
	if t, ok := c.(arbiter.Take); ok && err == nil && !r.Groups[t.Group].Holder.IsZero() {
		groups := map[string]arbiter.Group{}
		for name, g := range next.Groups {
			groups[name] = g
		}
		g := groups[t.Group]
		g.Suspect = r.Groups[t.Group].Holder
		groups[t.Group] = g
		next.Groups = groups
	}
	return next, err
}

// yieldFrees lets a holder that never proved its suspect off release it, too.
func yieldFrees(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	next, err := arbiter.Apply(r, c)
	if l, ok := c.(arbiter.Release); ok && err == nil && r.Groups[l.Group].Holder == l.Boot {
		withoutSuspect(&next, l.Group)
	}
	return next, err
}

func anyEpoch(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	if l, ok := c.(arbiter.Release); ok && r.Groups[l.Group].Suspect == l.Boot {
		l.Epoch = r.Groups[l.Group].Epoch
		c = l
	}
	return arbiter.Apply(r, c)
}

// expiryWillDo lets a shot be called off by a suspect's silence: the clear that an intent should
// have led to.
func expiryWillDo(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	next, err := arbiter.Apply(r, c)
	if i, ok := c.(arbiter.Intent); ok && err == nil {
		withoutSuspect(&next, i.Group)
	}
	return next, err
}

func maintainedForEver(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	next, err := arbiter.Apply(r, c)
	if m, ok := c.(arbiter.Maintain); ok && !m.On && err == nil {
		next.Maintenance = r.Maintenance
	}
	return next, err
}

// unbarred is a record in which no node waits to be unfenced.
func unbarred(r arbiter.Record) arbiter.Record {
	r.Nodes = maps.Clone(r.Nodes)
	for name, n := range r.Nodes {
		n.Barred = false
		r.Nodes[name] = n
	}
	return r
}

func takeThoughBarred(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	if _, ok := c.(arbiter.Take); ok {
		r = unbarred(r)
	}
	return arbiter.Apply(r, c)
}

func anyWord(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	if _, ok := c.(arbiter.Attest); ok {
		r.Groups = maps.Clone(r.Groups)
		for name, g := range r.Groups {
			g.Accept = ""
			r.Groups[name] = g
		}
	}
	return arbiter.Apply(r, c)
}

// deadEnd keeps a suspect whose machine came back.
func deadEnd(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	next, err := arbiter.Apply(r, c)
	if _, ok := c.(arbiter.Register); ok && err == nil {
		next.Groups = maps.Clone(next.Groups)
		for name, g := range next.Groups {
			g.Suspect = r.Groups[name].Suspect
			next.Groups[name] = g
		}
	}
	return next, err
}

// anyRival lets a fence be taken over from a fencer that is at it.
func anyRival(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	switch i := c.(type) {
	case arbiter.Intent:
		i.Rival = theRival(r, i.Suspect)
		c = i
	case arbiter.Order:
		i.Rival = theRival(r, i.Target)
		c = i
	}
	return arbiter.Apply(r, c)
}

func theRival(r arbiter.Record, target arbiter.Boot) arbiter.Rival {
	f, _ := r.OpenFence(target.Node)
	return arbiter.Rival{Boot: f.By, Renewals: r.Nodes[f.By.Node].Renewals}
}

// assumeAtOnce has the ledger clear a suspect with a watchdog as soon as anybody means to shoot it.
func assumeAtOnce(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	next, err := arbiter.Apply(r, c)
	if i, ok := c.(arbiter.Intent); ok && err == nil && next.Nodes[i.Suspect.Node].Watchdog.Proves() {
		withoutSuspect(&next, i.Group)
	}
	return next, err
}

func armAnyRenewal(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	if a, ok := c.(arbiter.Arm); ok {
		a.Seen = r.Nodes[a.Boot.Node].Renewals
		c = a
	}
	return arbiter.Apply(r, c)
}
