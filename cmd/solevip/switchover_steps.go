package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// followServices prepares this command for the move of a group's services, if it has some. It ignores
// errors, because the switchover reports them itself.
func (f *client) followServices(c *cobra.Command, g api.Group) (finish func()) {
	if len(g.Services) > 0 {
		f.outliveShell()
		if !f.json() {
			return printSteps(c.Context(), f.api(), c.ErrOrStderr(), g)
		}
	}
	return func() {}
}

// outliveShell is for a command that was typed inside a mount. The stop ends whatever works there,
// and the end of this command would call the move off half way.
func (f *client) outliveShell() {
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
	if dir, err := filepath.Abs(f.runDir); err == nil && os.Chdir("/") == nil {
		f.runDir = dir
	}
}

// groupIn is zero if the status has no such group.
func groupIn(s api.Status, name string) api.Group {
	if i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == name }); i >= 0 {
		return s.Groups[i]
	}
	return api.Group{}
}

// printSteps prints the stops and starts of a group's services until finish is called.
func printSteps(ctx context.Context, daemon *api.Client, w io.Writer, before api.Group) (finish func()) {
	steps := moveSteps{w: w, before: before, printed: map[string]bool{}}
	watching, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		_ = daemon.Watch(watching, func(s api.Status) error {
			steps.see(groupIn(s, before.Name))
			return nil
		})
	})
	return func() {
		stop()
		watcher.Wait()
		if s, err := daemon.Status(ctx); err == nil {
			steps.see(groupIn(s, before.Name))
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
	if why := g.Verdict.Cause; g.Suspect != "" && !why.IsZero() && why.Code != problem.UnderWay {
		m.print("waiting: " + why.String())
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
