// Package proc runs a program in a process group of its own with a deadline, and kills the whole
// group when time is up: hooks, checks, fence scripts and notifications are run by it. Nothing that a
// program started may act late, when somebody else holds the group; so what a daemon that died had running
// is ended by the next one ([EndLeftovers]). A reload replaces the daemon's process by its program, as it is on the disk now ([Replace]),
// and who reads its standard error can't keep it from ending ([Stderr]).
//
// It owns the group, the time limit, the cap on output, as whom a program runs ([User]), and the check
// that nobody but that user and the system's owner can change it ([Check]). It doesn't know what programs mean by their
// exit status. A killed program has ended only when all of its processes are gone ([Hanging], [Stuck]).
// A process that leaves the group, and whose parent has ended, is out of its reach, unless it stays
// in the session and the program has a subject ([For]). A notification may also go without a time
// limit ([Detached]).
package proc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/text/printable"
)

const (
	// OutputLimit is how much of a program's output is kept, in bytes; the rest is read and dropped.
	OutputLimit = 64 << 10
	// outputGrace is how long a process that the program left behind may keep its output open.
	outputGrace = 100 * time.Millisecond
)

// Command is a program to run.
type Command struct {
	Path string // absolute
	Args []string
	Env  []string // the whole environment; see [Env]
	// Stdin is what the program reads, secrets for instance: nobody else sees it.
	Stdin []byte
	// Stdout takes all that the program writes there, whatever its length; Result.Output then has standard error alone.
	Stdout io.Writer
	// User is as whom it runs; the zero User is the daemon's own.
	User User
	// Timeout is the time limit; zero: only ctx limits it.
	Timeout time.Duration
	// Grace lets a program whose time is up clean up: it gets SIGTERM, and is killed so much later.
	// It has failed, whatever its exit status. When ctx is merely cancelled, it is killed at once.
	Grace time.Duration
	// Detached is nil for a program that is waited for.
	Detached *Detached
	// KeepChildren leaves alone what a program that ended in time left running in its group:
	// for hooks, which may start a service. Otherwise, and when a signal ended it, all of it is killed.
	KeepChildren bool
	// Quiet keeps the program's output out of the error. The result has it all the same.
	Quiet bool
	// Tee also gets what Result.Output has, as it comes and whatever its length. It must not block.
	Tee io.Writer
	// Started is called with the program's process group once it runs. It must not block.
	Started func(group int)
}

// Result is how a program ended by itself.
type Result struct {
	Code   int    // exit status
	Output []byte // standard output and error together, at most [OutputLimit]
}

// LastLine is the last line of output that isn't blank: what programs say when they fail.
func (r Result) LastLine() string { return lastLine(r.Output) }

// Run runs the program and waits for it. Any exit status is a result; an error says that the
// program couldn't be started, was killed, or had to be, and carries the cause of ctx.
func Run(ctx context.Context, c Command) (Result, error) {
	if c.Timeout > 0 && c.Detached == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, c.Timeout,
			fmt.Errorf("time limit of %v: %w", c.Timeout, context.DeadlineExceeded))
		defer cancel()
	}
	if ctx.Err() != nil {
		return Result{}, fmt.Errorf("run %s: %w", c.Path, context.Cause(ctx))
	}
	if c.Detached != nil {
		return c.Detached.run(ctx, c)
	}
	r := &run{subjects: subjectsOf(ctx), reaped: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		r.run(c)
		close(r.reaped)
		awaitEnd(r.victims)
		close(r.ended)
	}()
	r.await(ctx, c.Grace)
	if !r.endsWithin(killGrace) {
		return Result{}, fmt.Errorf("run %s: %w", c.Path, r.hanging(context.Cause(ctx)))
	}
	return r.result(ctx, c)
}

// run is one program on its way. The mutex orders killing the group against its end: once
// the program is reaped, the number of its group may be somebody else's.
type run struct {
	subjects []string // see [For]

	mu        sync.Mutex
	group     int       // process group; zero before it started and after it ended
	subgroups []int     // that its commands made; final once the program has ended
	killed    bool      // by us, or to be killed as soon as it starts
	victims   []process // that were killed; final once reaped is closed

	terminated []process // that got SIGTERM first; final once reaped is closed

	reaped chan struct{} // closed when the program itself has ended; what follows is then final
	ended  chan struct{} // closed when its victims are gone, too
	err    error         // from starting or waiting
	output capped
	pipes  []*outputPipe
}

// run starts the program and waits for its end, on a thread of its own: the kernel kills the
// program when the thread that started it ends (PR_SET_PDEATHSIG), hence with the daemon.
func (r *run) run(c Command) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := c.prepare()
	defer r.finishOutput(c.KeepChildren)
	if r.err = r.connectOutput(cmd, c.Stdout, c.Tee); r.err != nil {
		return
	}
	if r.err = c.start(cmd); r.err != nil {
		return
	}
	r.started(cmd.Process.Pid)
	if c.Started != nil {
		c.Started(cmd.Process.Pid)
	}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, group := range r.groups(cmd.Process.Pid) {
			forget(group)
		}
	}()
	var signalled bool
	if signalled, r.err = awaitExit(cmd.Process.Pid); r.err == nil {
		r.leaderEnded(c.KeepChildren, signalled)
		r.err = cmd.Wait()
	}
	if errors.Is(r.err, exec.ErrWaitDelay) {
		r.err = nil // it ended well; what it left behind keeps the input open
	}
	if r.err != nil && c.KeepChildren { // it may have killed a child that hangs, and given up
		r.mu.Lock()
		defer r.mu.Unlock()
		r.addVictims(dyingIn(r.groups(cmd.Process.Pid)))
	}
}

// prepare returns the command without its output.
func (c Command) prepare() *exec.Cmd {
	cmd := exec.Command(c.Path, c.Args...)
	cmd.Args[0] = c.Path
	cmd.Dir = "/"
	cmd.Env = append([]string{}, c.Env...) // never nil, which would mean ours
	if c.Stdin != nil {
		cmd.Stdin = bytes.NewReader(c.Stdin)
	}
	cmd.WaitDelay = outputGrace // for standard input
	return cmd
}

// start starts what prepare returned. The caller is bound to its thread.
func (c Command) start(cmd *exec.Cmd) error {
	if err := ownGroup(cmd, c); err != nil {
		return err
	}
	err := ordinarily(cmd.Start)
	if err == nil {
		return nil
	}
	if why := CheckStart(c.Path); why != nil {
		return fmt.Errorf("%w: %w", withoutPath(err), why)
	}
	return err
}

// connectOutput leads the program's output to r.output, or its standard output to stdout.
func (r *run) connectOutput(cmd *exec.Cmd, stdout, tee io.Writer) (err error) {
	output := io.Writer(&r.output)
	if tee != nil {
		output = io.MultiWriter(output, tee)
	}
	if cmd.Stderr, err = r.fileFor(output); err != nil {
		return err
	}
	cmd.Stdout = cmd.Stderr
	if stdout != nil {
		cmd.Stdout, err = r.fileFor(stdout)
	}
	return err
}

// fileFor returns a file through which a program writes to w.
func (r *run) fileFor(w io.Writer) (*os.File, error) {
	if f, ok := w.(*os.File); ok {
		return f, nil
	}
	p, err := newOutputPipe(w)
	if err != nil {
		return nil, err
	}
	r.pipes = append(r.pipes, p)
	return p.to, nil
}

func (r *run) finishOutput(keep bool) {
	for _, p := range r.pipes {
		if err := p.finish(keep); r.err == nil {
			r.err = err
		}
	}
}

func (r *run) started(pid int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.group = pid
	note(pid, r.subjects)
	if r.killed {
		r.killGroups()
	}
}

// leaderEnded is called while the program is dead but not yet reaped, so that its number
// still names the group.
func (r *run) leaderEnded(keep, signalled bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.killed || signalled {
		r.killGroups()
	}
	if r.killed || signalled || !keep {
		killGroup(r.group)
	}
	r.group = 0
}

// kill spares a program that has ended: after a pause of the daemon, its time may be up before its
// end is seen. Its result counts then, so the service that it started must go on.
func (r *run) kill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.group != 0 && hasExited(r.group) {
		return
	}
	r.killed = true
	if r.group != 0 {
		r.killGroups()
	}
}

// killGroups is called with the lock, before the program is reaped.
func (r *run) killGroups() {
	for _, group := range r.groups(r.group) {
		r.addVictims(killTree(group, ""))
	}
	r.addVictims(killRemaining(r.terminated))
}

// addVictims is called with the lock.
func (r *run) addVictims(killed []process) {
	for _, p := range killed {
		if !slices.ContainsFunc(r.victims, p.is) {
			r.victims = append(r.victims, p)
			noteKilled(p, r.subjects)
		}
	}
}

// hanging is the error of a run that has not ended in time.
func (r *run) hanging(cause error) *Hanging {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := &Hanging{Ended: r.ended, Processes: nameExisting(r.victims), cause: cause}
	register(r.subjects, h)
	return h
}

func (r *run) endsWithin(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-r.ended:
		return true
	case <-t.C:
		return false
	}
}

// result sorts an end into what the program said and what was done to it.
func (r *run) result(ctx context.Context, c Command) (Result, error) {
	res := Result{Code: -1, Output: r.output.bytes()}
	var exit *exec.ExitError
	switch {
	case r.terminated != nil: // its exit status says only how it cleaned up
	case r.err == nil:
		res.Code = 0
		return res, nil
	case errors.As(r.err, &exit) && exit.Exited():
		res.Code = exit.ExitCode()
		return res, nil
	}
	cause := r.err
	if ctx.Err() != nil {
		cause = fmt.Errorf("killed: %w", context.Cause(ctx))
	}
	if c.User.other() && errors.Is(cause, fs.ErrPermission) {
		cause = fmt.Errorf("%w: user %s may not run it, or not enter a directory above it", cause, userName(c.User.uid))
	}
	err := fmt.Errorf("run %s: %w", c.Path, cause)
	if last := res.LastLine(); last != "" && !c.Quiet {
		return res, &outputError{err, last}
	}
	return res, err
}

// outputError is an error with the last line that the program wrote.
type outputError struct {
	err  error
	last string
}

func (e *outputError) Error() string { return fmt.Sprintf("%v (last line: %s)", e.err, e.last) }

func (e *outputError) Unwrap() error { return e.err }

// WithoutOutput returns an error of [Run] without what the program wrote, which may hold a secret.
func WithoutOutput(err error) error {
	if e, is := errors.AsType[*outputError](err); is {
		return e.err
	}
	return err
}

// Env is the environment that programs get: PATH as the daemon has it, a plain locale, and facts
// given as NAME=value.
func Env(facts ...string) []string {
	path := os.Getenv("PATH")
	if path == "" {
		path = "/usr/sbin:/usr/bin:/sbin:/bin"
	}
	return append([]string{"PATH=" + path, "LANG=C", "LC_ALL=C"}, facts...)
}

// capped keeps the beginning of what is written to it. One goroutine writes; it may be read
// while a left-over process still writes.
type capped struct {
	mu  sync.Mutex
	buf []byte
}

func (w *capped) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	room := OutputLimit - len(w.buf)
	w.buf = append(w.buf, p[:min(room, len(p))]...)
	return len(p), nil
}

func (w *capped) bytes() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return bytes.Clone(w.buf)
}

// lineLimit bounds a line that ends up in an error, in bytes.
const lineLimit = 200

func lastLine(output []byte) string {
	output = bytes.TrimSpace(output)
	line := bytes.TrimSpace(output[bytes.LastIndexByte(output, '\n')+1:])
	return printable.Truncate(strings.ToValidUTF8(string(line), "?"), lineLimit, "...")
}
