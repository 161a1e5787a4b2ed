package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/solevip/solevip/api"
)

// printSteps prints the stops and starts of a group's services until finish is called. It ignores
// errors, because the switchover reports them itself.
func printSteps(ctx context.Context, daemon *api.Client, w io.Writer, group string) (finish func()) {
	in := func(s api.Status) api.Group {
		if i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == group }); i >= 0 {
			return s.Groups[i]
		}
		return api.Group{}
	}
	s, _ := daemon.Status(ctx)
	steps := moveSteps{w: w, before: in(s), printed: map[string]bool{}}
	if len(steps.before.Services) == 0 {
		return func() {}
	}
	watching, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		_ = daemon.Watch(watching, func(s api.Status) error {
			steps.see(in(s))
			return nil
		})
	})
	return func() {
		stop()
		watcher.Wait()
		if s, err := daemon.Status(ctx); err == nil {
			steps.see(in(s))
		}
	}
}

// moveSteps prints each step of a move once. A quick step may begin and end between two reports, so
// its result counts, too.
type moveSteps struct {
	w       io.Writer
	before  api.Group
	printed map[string]bool
}

func (m *moveSteps) see(g api.Group) {
	from, taken := m.before.Holder, g.Epoch > m.before.Epoch
	released := g.Epoch == m.before.Epoch+1 && g.Suspect == "" && g.Evidence == "released"
	for _, item := range slices.Backward(m.before.Services) {
		was, is := item.On(from), g.Service(item.Name).On(from)
		if was.State == api.ServiceRunning && (released || is.Action == "stopping" || is.State == api.ServiceStopped) {
			m.step(item, from, "stopping", "unmounting", "removing the")
		}
		if is.Note != was.Note && is.Note != "" {
			m.print(item.Name + " on " + from + ": " + is.Note)
		}
		if is.StopFailed && !was.StopFailed {
			m.print(item.Name + " did not stop on " + from + ": " + is.LastError)
		}
	}
	for _, item := range g.Services {
		if is := item.On(g.Holder); taken && (is.Action == "starting" || is.State == api.ServiceRunning) {
			m.step(item, g.Holder, "starting", "mounting", "adding the")
		}
	}
}

func (m *moveSteps) step(item api.Service, node, verb, ofMount, ofAddresses string) {
	switch item.Kind {
	case "mount":
		verb = ofMount
	case api.ServiceAddresses:
		verb = ofAddresses
	}
	m.print(verb + " " + item.Name + " on " + node)
}

func (m *moveSteps) print(line string) {
	if !m.printed[line] {
		m.printed[line] = true
		fmt.Fprintln(m.w, line)
	}
}
