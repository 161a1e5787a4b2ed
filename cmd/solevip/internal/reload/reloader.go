package reload

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Reloader replaces the daemon with a new process that uses the current file and binary. The
// addresses stay up as they do when a killed daemon restarts within its lease. Unlike a kill, a
// reload first lets running work finish.
type Reloader struct {
	*daemon.Daemon
	source *Source
	flags  app.Paths
	node   string
	work   time.Duration // the longest timeout of a group's hook, with that of its services
	log    *slog.Logger

	reloading chan struct{} // a lock, held during a reload
	replaced  bool          // the next process is about to start; protected by reloading
	edited    bool          // the last reload refused a text other than the one in force; likewise
	requests  sync.RWMutex  // read-locked during each request of an operator
}

// NewReloader wraps a daemon that was built from conf.
func NewReloader(d *daemon.Daemon, s *Source, f app.Paths, node string, conf config.Config, log *slog.Logger) *Reloader {
	r := &Reloader{Daemon: d, source: s, flags: f, node: node, log: log, reloading: make(chan struct{}, 1)}
	r.edited = s.RolledBack() && !s.IsUnchanged()
	for _, g := range conf.Groups {
		list := g.ServiceList()
		r.work = max(r.work, g.Hooks.Promote.Timeout+list.StartTime(), g.Hooks.Demote.Timeout+list.StopTime(), g.Hooks.Post.Timeout)
	}
	return r
}

// OnSignal reloads at each SIGHUP, and withdraws a refusal that is over, until the cleanup runs.
func (r *Reloader) OnSignal(cleanup *app.Cleanup, hup <-chan os.Signal) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for tick := time.Tick(restoredPause); ; {
			select {
			case <-tick:
				r.noteRestored()
			case <-hup:
				_, _ = r.Reload(ctx) // Reload logs the result
			case <-ctx.Done():
				return
			}
		}
	}()
	cleanup.OnStop("hang-up signals", func() error {
		cancel()
		<-ended
		return nil
	})
}

// noteRestored withdraws the refusal of an edit once the file has the text that is in force again.
func (r *Reloader) noteRestored() {
	select {
	case r.reloading <- struct{}{}:
		defer func() { <-r.reloading }()
	default:
		return
	}
	if r.edited && r.source.IsUnchanged() {
		r.edited = false
		r.Refuse(nil)
		r.log.Info("the refused edit of the configuration file was undone")
	}
}

const restoredPause = 5 * time.Second

const (
	checkTimeout = time.Minute      // long, because check also runs the fence agents
	settleTime   = 20 * time.Second // for a running fence or request, on top of the hooks' timeout
	settlePause  = 10 * time.Millisecond
)

// Reload implements api.Node. If the file is accepted, the daemon's Run returns, and its caller
// goes on with [Source.Exec].
func (r *Reloader) Reload(ctx context.Context) (api.Configuration, error) {
	c := r.source.configuration()
	if len(r.reloading) > 0 {
		r.log.Info("reload waits for an earlier reload to finish")
	}
	select {
	case r.reloading <- struct{}{}:
		defer func() { <-r.reloading }()
	case <-ctx.Done():
		return c, context.Cause(ctx)
	}
	if r.replaced {
		return c, &api.Error{
			What: "another reload is in progress", Hint: "if the configuration has changed since, reload again",
			Overtaken: true,
		}
	}
	app.NotifySystemd(r.log, sd.SdNotifyReloading+"\n"+sd.SdNotifyMonotonicUsec())
	found, err := r.check(ctx)
	keep, refused := found.groups, found.refusals
	if err == nil {
		c.Refused, r.edited = refused, len(refused) > 0 && !r.source.IsUnchanged()
		r.Refuse(refused)
	}
	if err == nil && len(refused) == 0 {
		for _, p := range found.warnings {
			r.log.Warn("configuration", "warning", p.String())
		}
		err = r.source.ensureSaved()
	}
	if err == nil && len(refused) == 0 {
		if err = r.leave(ctx, keep); err == nil {
			r.replaced = true
			for _, p := range found.warnings {
				c.Warnings = append(c.Warnings, p.String())
			}
			return c, nil
		}
	}
	LogRefused(r.log, refused)
	if err != nil {
		r.log.Warn("configuration not reloaded", "reason", err)
	}
	app.NotifySystemd(r.log, sd.SdNotifyReady)
	return c, err
}

// ReloadUnchanged reloads unless the file was edited, because an edit may be unfinished.
func (r *Reloader) ReloadUnchanged(ctx context.Context) {
	if r.source.IsUnchanged() {
		_, _ = r.Reload(ctx) // Reload logs the result
	}
}

// check runs "solevip check" with the binary that the next process will use, and collects all
// reasons to refuse the file.
func (r *Reloader) check(ctx context.Context) (checkOutput, error) {
	if info, err := os.Stat(r.source.file); err == nil && !info.Mode().IsRegular() {
		return checkOutput{refusals: []string{r.source.file + ": is not a regular file, so it can't be read again; write the file's path after run -c, and restart"}}, nil
	}
	self, err := proc.Self()
	if err != nil {
		return checkOutput{}, err
	}
	answer, write := io.Pipe()
	var found checkOutput
	var unread error
	read := make(chan struct{})
	go func() {
		defer close(read)
		found, unread = readCheckOutput(answer)
		_, _ = io.Copy(io.Discard, answer) // the program would wait for a reader
	}()
	res, err := proc.Run(ctx, proc.Command{
		Path: self, Args: []string{"check", "-c", r.source.file, "--node", r.node, "--run-dir", r.flags.RunDir, "-o", "json"}, Env: os.Environ(), Timeout: checkTimeout,
		Stdout: write,
	})
	_ = write.Close()
	<-read
	says := strings.TrimSpace(string(res.Output))
	switch {
	case err != nil:
		return checkOutput{}, err
	case unread != nil && says != "": // check failed before it read the file
		lines := strings.Split(says, "\n")
		return checkOutput{refusals: r.source.truncate(lines, 0)}, nil
	case unread != nil:
		return checkOutput{}, fmt.Errorf("can't parse the output of solevip check: %w", unread)
	}
	more := slices.DeleteFunc(perm.ExposedPaths(r.flags, proc.Me()), func(p config.Problem) bool { return perm.Contains(found.mistakes, p) })
	// The check command doesn't look at the state directory, and older releases check no
	// permissions.
	found.refusals = linesOf(slices.Concat(found.mistakes, perm.MergeByRemedy(more)))
	is, err := r.LedgerInForce(ctx)
	if err != nil {
		return checkOutput{}, err
	}
	if knows := max(found.ledger, 1); found.ok && knows < is {
		found.refusals = append(found.refusals, fmt.Sprintf("%s knows version %d of the ledger, and version %d is in force: install the newer release again", self, knows, is))
	}
	if !found.ok && len(found.refusals) == 0 {
		found.refusals = []string{"solevip check rejects the configuration"}
	}
	found.refusals = r.source.truncate(found.refusals, found.more)
	return found, nil
}

// leave waits for running requests, then ends the daemon with its addresses left up.
func (r *Reloader) leave(ctx context.Context, keep []string) error {
	extra, err := r.ExtraServiceTime(ctx)
	if err != nil {
		return err
	}
	app.ExtendTimeout(r.log, settleTime+r.work+extra)
	ctx, cancel := context.WithTimeout(ctx, settleTime+r.work+extra)
	defer cancel()
	for !r.requests.TryLock() {
		if !sleep.For(ctx, settlePause) {
			return &api.Error{What: "another operator command is still running", Hint: "try again when that command has finished"}
		}
	}
	defer r.requests.Unlock()
	if err = r.Leave(ctx, keep); err != nil {
		_ = r.source.forgetAccess() // the next reload saves it again, or is refused
	}
	return err
}

// Wrap makes a reload wait for the operators' running requests, and rejects new ones during a
// reload.
func (r *Reloader) Wrap(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost && req.URL.Path != api.ReloadPath {
			if !r.requests.TryRLock() {
				w.WriteHeader(http.StatusConflict)
				_ = json.NewEncoder(w).Encode(api.Error{What: "the daemon is being reloaded, and did not run the command", Hint: "try again in a moment"})
				return
			}
			defer r.requests.RUnlock()
		}
		h.ServeHTTP(w, req)
	})
}
