package listening

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/exposure"
	"github.com/solevip/solevip/internal/host/portfilter"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

const (
	checkEvery     = time.Second
	rereadEvery    = 30 // checks between two readings of the operator's files
	firstAttempts  = 5  // checks in a row that ask a server which has just started
	askSilentEvery = 5  // checks between two questions to a server without a TCP socket
	readWithin     = 5 * time.Second
)

// Watcher is the daemon's part. It keeps the policy and the filter current, and reports problems.
type Watcher struct {
	server   *Server
	inUse    func(context.Context) bool
	log      *slog.Logger
	problems atomic.Pointer[[]problem.Problem]

	sockets  []portfilter.Listener // of the last check
	facts    *exposure.Facts       // nil until the server with those sockets has answered
	age      int                   // of facts, or else of the sockets, in checks
	attached exposure.Set          // what the filter of those sockets admits; nil if not known
	tabled   *exposure.Policy      // the policy with which this process last wrote the table

	redirects redirects

	setUp    bool   // inUse has been true
	noSocket int    // counts the checks that find no socket, to time the questions
	disabled string // the setting that explains that, by the server's last answer
}

// NewWatcher returns a watcher that has not run yet. InUse reports whether the server is the primary
// or replicates, which shows that db init has run.
func NewWatcher(s *Server, inUse func(context.Context) bool, greet Greet, log *slog.Logger) *Watcher {
	w := &Watcher{server: s, inUse: inUse, log: log.With("component", "listening", "group", s.group)}
	w.redirects.greet = greet
	w.problems.Store(new([]problem.Problem))
	return w
}

// Problems returns those of the last check. It may be called at any time.
func (w *Watcher) Problems() []problem.Problem { return *w.problems.Load() }

// Run checks until the context ends. The filter stays afterwards.
func (w *Watcher) Run(ctx context.Context) {
	for w.check(ctx); sleep.For(ctx, checkEvery); {
		w.check(ctx)
	}
}

func (w *Watcher) check(ctx context.Context) {
	p, err1 := w.currentPolicy()
	ports := []uint16{w.server.port}
	if p != nil {
		ports = p.Ports
	}
	sockets, err2 := portfilter.Listeners(ports...)
	// A server opens its sockets one after another, so only two equal lists are surely complete.
	settled := len(sockets) > 0 && slices.Equal(sockets, w.sockets)
	if w.sockets = sockets; !settled {
		w.facts, w.age, w.attached = nil, 0, nil
	}
	var found []problem.Problem
	if p != nil && !p.Detached {
		err1 = cmp.Or(err1, err2, w.enforce(*p, settled))
	}
	if err1 != nil {
		found = append(found, problem.Problem{
			Code: problem.DatabaseFilterFailed, Remedy: `see "Listening addresses" in docs/databases.md`,
			What: fmt.Sprintf("the address filter of the database server of %s is incomplete: %v",
				w.server.group, err1),
		})
	}
	if settled {
		w.refreshFacts(ctx, p)
		found = append(found, w.judge(ctx, p)...)
	}
	if w.refreshDisabled(ctx, len(sockets) == 0 && err2 == nil); w.disabled != "" && w.isSetUp(ctx) {
		found = append(found, w.server.coverage().disabledProblems(w.disabled)...)
	}
	for i := range found {
		found[i].Node, found[i].Group = w.server.node, cmp.Or(found[i].Group, w.server.group)
	}
	w.problems.Store(&found)
}

// currentPolicy returns the stored policy, after it has brought that up to date with the
// configuration and the server's files.
func (w *Watcher) currentPolicy() (*exposure.Policy, error) {
	stored, err := w.server.file.read()
	if stored == nil || stored.Detached {
		return stored, err
	}
	p := *stored
	p.Cluster, p.Ports = w.server.cluster, append([]uint16{w.server.port}, stored.Ports[1:]...)
	// Facts apply only once, or they would undo what db init has stored since.
	if f := w.facts; f != nil && w.age == 0 && f.Stored != nil && f.Stored.Equal(*stored) {
		p.Own, p.Ports = f.Own, f.Ports
	}
	if p.Equal(*stored) {
		return stored, nil
	}
	w.attached = nil // db init may have attached the stored policy
	return &p, w.server.file.write(p)
}

// enforce leaves the table in place unless every socket has its filter, and the unit will write the
// table again before the next start.
func (w *Watcher) enforce(p exposure.Policy, settled bool) error {
	allowed, table := p.Allowed(), tableOf(w.server.group)
	var unfiltered error
	if len(w.sockets) > 0 && !slices.Equal(w.attached, allowed) {
		if unfiltered = portfilter.Attach(w.sockets, allowed); unfiltered == nil {
			if w.attached = allowed; !settled {
				w.attached = nil // the unit may still attach an older policy
			} else if boundBy(w.sockets).HasWildcard() {
				w.log.Info("the database server accepts connections", "port", w.server.port, "at", allowed.String())
			}
		}
	}
	if !settled || allowed.IsEverywhere() { // the server may just have ended
		unfiltered = nil
	}
	exists, err := table.Exists()
	needed := !allowed.IsEverywhere() && (!settled || unfiltered != nil || w.server.unit == "")
	switch {
	case err != nil:
	case needed && (!exists || w.tabled == nil || !w.tabled.Equal(p)):
		if err = table.Install(p.Ports, allowed); err == nil {
			w.tabled = &p
		}
	case !needed && exists:
		w.attached = nil // the unit has written the table, and so has attached its own filter
		err = table.Remove()
		// If the server has stopped meanwhile, that was the table for its next start.
		if now, _ := portfilter.Listeners(p.Ports...); !slices.Equal(now, w.sockets) {
			err = table.Install(p.Ports, allowed)
		}
	}
	return cmp.Or(unfiltered, err)
}

// refreshFacts asks the server once after each start, and repeatedly while solevip's wildcard is in
// force. A server that doesn't answer is the keeper's to report.
func (w *Watcher) refreshFacts(ctx context.Context, p *exposure.Policy) {
	w.age++
	switch f := w.facts; {
	case f == nil && w.age <= firstAttempts:
	case w.age%rereadEvery != 0, f != nil && p == nil && !f.LacksFilter():
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	if f, _, err := w.server.readFacts(ctx); err == nil {
		w.facts, w.age = &f, 0
	} else {
		w.log.Debug("the listening addresses of the database server could not be read", "error", err)
	}
}

// refreshDisabled asks a server without a TCP socket for the reason. The lack alone proves nothing: the
// server may be down, or run in a container with a network of its own.
func (w *Watcher) refreshDisabled(ctx context.Context, noSocket bool) {
	if !noSocket {
		w.noSocket, w.disabled = 0, ""
		return
	}
	if w.noSocket++; w.noSocket <= 0 || w.noSocket%askSilentEvery != 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	l, err := w.server.driver.Listening(ctx)
	if w.disabled = l.Disabled; err == nil && l.Disabled == "" {
		w.noSocket = -rereadEvery // ask less often
	}
}

func (w *Watcher) isSetUp(ctx context.Context) bool {
	w.setUp = w.setUp || w.inUse(ctx)
	return w.setUp
}

// judge ignores a server that listens only on loopback while db init is still to come.
func (w *Watcher) judge(ctx context.Context, p *exposure.Policy) []problem.Problem {
	s := w.server
	var f exposure.Facts
	if w.facts != nil {
		f = *w.facts
	}
	f.Stored, f.Bound, f.Required = p, boundOn(s.port, w.sockets), s.required
	if f.Bound.IsLoopback() && len(s.required) > 0 && p == nil && f.Source != exposure.Solevip && !w.isSetUp(ctx) {
		return nil
	}
	command := problem.Solevip("db", "init", s.group)
	served := exposure.Union(f.Bound, w.redirects.find(ctx, s.coverage(), f.Bound))
	switch unserved := s.coverage().unserved(served); {
	case len(unserved) > 0:
		return unserved
	case len(f.Missing()) > 0: // the address for replication, or a VIP that is redirected
		return []problem.Problem{s.coverage().notListening(s.group, f.Missing())}
	case f.LacksFilter():
		const what = "the database server of %s is reachable at every address of %s, and the cluster needs only %v"
		return []problem.Problem{{
			Code: problem.DatabaseOpenEverywhere, What: fmt.Sprintf(what, s.group, s.node, s.cluster),
			Remedy: "to close the other addresses, without a restart", Command: command, RunOn: s.node,
		}}
	}
	return nil
}
