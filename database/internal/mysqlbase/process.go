package mysqlbase

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/problem"
)

// Find is the process of the server, whether it answers or hangs. It is zero where none runs.
func (h *Host) Find() local.Process {
	h.mu.Lock()
	p := h.process
	h.mu.Unlock()
	if p.Runs() {
		return p
	}
	// The data directory comes first: a connection may make systemd start a server.
	if p := h.inData(); p.Runs() || !h.listens() {
		return p
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.process
}

// inData is the server that works in the data directory, which it locks.
func (h *Host) inData() local.Process {
	for _, p := range local.In(h.o.Data, "mariadbd", "mysqld") {
		return p
	}
	return local.Process{}
}

// meet notes the server at the other end of a connection. The kernel names who made the socket:
// with socket activation that is systemd, which passes it on.
func (h *Host) meet(conn net.Conn) error {
	p := local.Listener(conn)
	activated := p.IsInit()
	if activated {
		p = h.inData()
	}
	if err := cmp.Or(h.verify(p), h.socket().check(p)); err != nil { // no other process may be changed or killed
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.process, h.activated, h.known = p, activated, cmp.Or(p, h.known)
	return nil
}

// verify compares a server that was not met before with the options.
func (h *Host) verify(p local.Process) error {
	h.mu.Lock()
	met := p == h.process
	h.mu.Unlock()
	if met || h.Unit().Stopped().Done && p.WorksIn(h.o.Data) { // a package's script may run a temporary server
		return nil
	}
	want := locate.Place{Data: h.o.Data, Socket: h.o.Socket}
	if h.o.VerifyPort {
		want.Port = h.o.Port
	}
	return locate.Verify(p.ID, want)
}

// listens reports whether a server is behind the socket. It does not connect to a socket of
// systemd's, which would start one.
func (h *Host) listens() bool {
	h.mu.Lock()
	activated := h.activated
	h.mu.Unlock()
	if activated && !h.inData().Runs() {
		return false
	}
	conn, err := h.socket().dial(context.Background())
	if err != nil {
		return errors.Is(err, syscall.EAGAIN) // the queue of a busy server is full
	}
	defer conn.Close()
	_ = h.meet(conn) // a login reports it
	return true
}

// exited reports whether the last server that was met has ended. Unlike [Host.Gone], it searches no
// processes.
func (h *Host) exited() bool {
	h.mu.Lock()
	p := h.known
	h.mu.Unlock()
	return p != (local.Process{}) && !p.Runs()
}

// Gone reports whether the server certainly doesn't run.
func (h *Host) Gone() bool { return h.Find() == (local.Process{}) && !h.listens() }

// end is [Host.Gone] and [Host.Exiting] from one search of all processes. Clients wait for that
// search in a failover.
func (h *Host) end() (gone, exiting bool) {
	p := h.Find()
	return p == (local.Process{}) && !h.listens(), h.exiting(p)
}

// Ended is [Host.Down] if the server is gone or exiting.
func (h *Host) Ended(why error) (_ dbstate.State, ended bool) {
	if gone, exiting := h.end(); gone || exiting {
		return h.down(why, gone, exiting), true
	}
	return dbstate.State{}, false
}

// Down is the state of a server that doesn't answer, for a reason.
func (h *Host) Down(why error) dbstate.State {
	gone, exiting := h.end()
	return h.down(why, gone, exiting)
}

func (h *Host) down(why error, gone, exiting bool) dbstate.State {
	state := dbstate.State{Lag: -1, Process: dbstate.ProcessRuns}
	if gone {
		state.Process = dbstate.ProcessGone
	} else if exiting {
		state.Hangs, state.Exiting = true, true
	} else if rejected, age := h.login.rejection(); rejected != nil && age < rejectionLasts && h.kept.isEmpty() {
		explained := *rejected
		explained.NewData = !rejected.NotFound && h.hasNewData()
		return explained.State()
	} else if Refused(why) { // it is alive, and only keeps solevip out
		state.Process = dbstate.ProcessUnknown
	}
	state.Problems = []dbstate.Problem{{Code: problem.ServerDown, Text: h.kind.Name + " is not responding: " + why.Error(), Warns: true}}
	if IsFull(why) {
		state.Problems = append(state.Problems, connectionsFull)
	}
	return state
}

// hasNewData reports whether a server that db init has set up lacks solevip's schema. Red Hat's and
// Oracle's units create a database in an empty data directory, and Oracle's has a random password.
func (h *Host) hasNewData() bool {
	if h.o.Control != "" || h.o.Data == "" {
		return false
	}
	_, dropIn := os.Stat(h.Unit().DropIn())
	_, schema := os.Lstat(h.o.Data + "/solevip")
	return dropIn == nil && errors.Is(schema, os.ErrNotExist)
}

// Kill ends the server at once.
func (h *Host) Kill(ctx context.Context) error {
	p := h.Find()
	if p == (local.Process{}) {
		if h.listens() && !h.Exiting() {
			return errors.New("the database server is listening, but its process can't be found: does it run in a separate container?")
		}
		return nil
	}
	if err := p.Kill(ctx); err != nil {
		return err
	}
	h.mu.Lock()
	h.known = p
	h.mu.Unlock()
	// The socket closes with the last thread, a moment later. The server is dead either way.
	_ = Until(ctx, func() (bool, error) { return h.Gone() || h.Find().Runs(), nil })
	return nil
}

// Exiting reports whether the server has ended or was killed, and has threads left. They free its
// memory or wait for a disk that hangs, and keep its sockets open, but run no more of its code.
func (h *Host) Exiting() bool { return h.exiting(h.Find()) }

func (h *Host) exiting(now local.Process) bool {
	h.mu.Lock()
	p := cmp.Or(now, h.known)
	h.mu.Unlock()
	return p.Exiting()
}

// Stop ends the server in an orderly way, and returns when it has ended.
func (h *Host) Stop(ctx context.Context) error {
	p := h.Find()
	var err error
	if h.o.Control != "" {
		err = tool.Control(ctx, h.o.Control, "stop")
	} else {
		err = h.Unit().Stop(ctx)
	}
	if err != nil {
		return err
	}
	return h.awaitEnd(ctx, p)
}

func (h *Host) awaitEnd(ctx context.Context, p local.Process) error {
	return Until(ctx, func() (bool, error) {
		if p.Runs() {
			return false, errors.New("the database server hasn't stopped yet")
		}
		return true, nil
	})
}

// awaitListening waits for a server in the background, which may end instead.
func (h *Host) awaitListening(ctx context.Context) error {
	seen, since := false, time.Now()
	return Until(ctx, func() (bool, error) {
		if h.listens() || h.verify(h.Find()) != nil { // the login reports a server that has moved
			return true, nil
		}
		runs := h.Find() != local.Process{}
		seen = seen || runs
		if !runs && (seen || time.Since(since) > 10*time.Second) {
			return true, errors.New("the database server exited during startup; see its error log")
		}
		return false, errors.New("the database server isn't accepting connections yet")
	})
}

// KillCommand implements [database.Process]. It offers none for a server that doesn't listen yet:
// that may be upgrading its data, which a kill can destroy.
func (h *Host) KillCommand() string {
	if !h.listens() {
		return ""
	}
	return h.Find().KillCommand()
}

// Unit is the server's service.
func (h *Host) Unit() unit.Unit { return unit.Named(h.o.Unit) }

// ErrSkipped says that the unit's condition has prevented a start, which is no error to systemctl.
var ErrSkipped = errors.New("systemd skipped the start; see the journal of the server's unit")

// Launch starts the server, and returns when it listens or has ended. A unit has its own options.
func (h *Host) Launch(ctx context.Context, options ...string) error {
	if h.o.Control != "" {
		if err := tool.Control(ctx, h.o.Control, append([]string{"start"}, options...)...); err != nil {
			return err
		}
		return h.awaitListening(ctx)
	}
	// Starts that "db role" refused count against the unit's limit. If this fails, so does the start.
	// A reset during somebody else's failing start would make that one report success.
	if state := h.Unit().Property(ctx, "ActiveState"); state != "activating" && state != "deactivating" {
		_ = tool.Control(ctx, "systemctl", "reset-failed", h.o.Unit)
	}
	if err := h.Unit().MayStart(); err != nil {
		return err
	}
	if err := h.Unit().Start(ctx, h.Gone); err != nil {
		return err
	}
	if state, _ := systemctl.Run(ctx, "show", "--property=ActiveState", "--value", h.o.Unit); strings.TrimSpace(state) == "inactive" && h.Gone() {
		return ErrSkipped
	}
	return h.awaitListening(ctx)
}

// socketUnit is the unit by which systemd may listen for the server, and start it for any client.
func (h *Host) socketUnit() string { return strings.TrimSuffix(h.o.Unit, ".service") + ".socket" }

// DisableSocket is the step that ends socket activation, where it is on. The running server keeps
// its sockets and its clients.
func (h *Host) DisableSocket(ctx context.Context) []database.Step {
	socket := h.socketUnit()
	is := func(what string) bool { return tool.Control(ctx, "systemctl", what, "--quiet", socket) == nil }
	if h.o.Control != "" || !is("is-active") && !is("is-enabled") {
		return nil
	}
	return []database.Step{{
		Text: "disable " + socket + ": socket activation would let any client start a server that must stay stopped",
		Do:   func(ctx context.Context) error { return tool.Control(ctx, "systemctl", "disable", "--now", socket) },
	}}
}

// UnitProblems reports what keeps solevip from deciding when the server runs.
func (h *Host) UnitProblems() []dbstate.Problem {
	if h.o.Control != "" {
		return nil
	}
	problems := h.Unit().Outdated(h.Unit().DropIn())
	if unit.StartsAtBoot(h.socketUnit()) {
		problems = append(problems, dbstate.Problem{
			Code:    problem.DatabaseUnit,
			Text:    h.socketUnit() + " is enabled: any client starts the server, even when it must stay stopped",
			Command: problem.Command("systemctl", "disable", "--now", h.socketUnit()),
		})
	}
	return problems
}
