package apps

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
)

// Runner returns a command that runs on the applications' machine.
type Runner func(ctx context.Context, argv ...string) *exec.Cmd

// App is a running program with one driver on one route.
type App struct {
	Driver Driver
	Route  Route

	roles []Role
	input io.Writer
	kill  context.CancelFunc
	done  chan struct{}
	err   error // why the program ended by itself; valid once done is closed

	mu     sync.Mutex
	events []Event
}

// Each program numbers its rows in a range of its own. The ranges lie above the numbers of other
// test clients, and below 2^53, up to which JavaScript counts exactly.
const firstID, idsPerApp = 1e15, 1e9

var started atomic.Int64

// Start starts a driver's program with the manual's line for a route. The caller must call
// [App.Stop].
func (s Site) Start(run Runner, d Driver, r Route) (*App, error) {
	line, err := s.Line(d, r)
	if err != nil {
		return nil, err
	}
	program, err := d.program()
	if err != nil {
		return nil, err
	}
	a := &App{Driver: d, Route: r, roles: []Role{Busy, Idle, Waiting}, done: make(chan struct{})}
	if s.Kind == "postgresql" {
		a.roles = append(a.roles, Listening)
	}
	first := strconv.FormatInt(firstID+started.Add(1)*idsPerApp, 10)
	ctx, kill := context.WithCancel(context.Background())
	a.kill = kill
	argv := slices.Concat(program, []string{d.id, line, s.Table, first, s.LongQuery})
	if err := a.start(ctx, run(ctx, argv...)); err != nil {
		kill()
		return nil, fmt.Errorf("start of %v: %w", a, err)
	}
	return a, nil
}

func (a *App) start(ctx context.Context, cmd *exec.Cmd) (err error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if a.input, err = cmd.StdinPipe(); err != nil {
		return err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() {
		defer close(a.done)
		err := a.record(output)
		stopped := ctx.Err() != nil
		a.kill()
		if err = errors.Join(err, cmd.Wait()); !stopped {
			a.err = fmt.Errorf("%v ended: %v\n%s", a, err, &stderr)
		}
	}()
	return nil
}

func (a *App) record(output io.Reader) error {
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		e, err := parseEvent(lines.Text())
		if err != nil {
			return err
		}
		a.mu.Lock()
		a.events = append(a.events, e)
		a.mu.Unlock()
	}
	return lines.Err()
}

func (a *App) String() string { return fmt.Sprintf("%s (%s)", a.Driver.Name, a.Route) }

// Roles returns the roles of the program's connections.
func (a *App) Roles() []Role { return a.roles }

// Wake has the idle connection write one row, with as many attempts as that takes.
func (a *App) Wake() {
	io.WriteString(a.input, "\n") // Err reports a program that has ended
}

// Err returns an error if the program has ended by itself.
func (a *App) Err() error {
	select {
	case <-a.done:
		return a.err
	default:
		return nil
	}
}

// Stop ends the program, and returns an error if it had ended by itself.
func (a *App) Stop() error {
	a.kill()
	<-a.done
	return a.err
}

// Events returns all that the program has reported.
func (a *App) Events() []Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clip(a.events)
}
