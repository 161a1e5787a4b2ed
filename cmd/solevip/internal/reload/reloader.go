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
	"github.com/solevip/solevip/proc"
)

// Reloader has the daemon replaced by one with the file, and the program, as they are now. A process that was killed and started again within
// its lease keeps what it had up; this is the same, with everything done first that a kill would cut off.
type Reloader struct {
	*daemon.Daemon
	source *Source
	flags  app.Paths
	node   string
	hooks  time.Duration // that the longest hook may take
	log    *slog.Logger

	turn     chan struct{} // is full while a reload is under way
	left     bool          // the next process is about to begin; whose turn it is may look
	requests sync.RWMutex  // read-locked by what operators ask for, which isn't cut off
}

func NewReloader(d *daemon.Daemon, s *Source, f app.Paths, node string, conf config.Config, log *slog.Logger) *Reloader {
	r := &Reloader{Daemon: d, source: s, flags: f, node: node, log: log, turn: make(chan struct{}, 1)}
	for _, g := range conf.Groups {
		r.hooks = max(r.hooks, g.Hooks.Promote.Timeout, g.Hooks.Demote.Timeout, g.Hooks.Post.Timeout)
	}
	return r
}

// OnSignal reloads at each hang-up signal, until the undo stack ends it.
func (r *Reloader) OnSignal(undo *app.Cleanup, hup <-chan os.Signal) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			select {
			case <-hup:
				_, _ = r.Reload(ctx) // the log says what came of it
			case <-ctx.Done():
				return
			}
		}
	}()
	undo.OnStop("hang-up signals", func() error {
		cancel()
		<-ended
		return nil
	})
}

const (
	checkTimeout = time.Minute      // fence agents are asked as well
	settleTime   = 20 * time.Second // how long a reload waits for a fence or an operator's request, beside the hooks
	settlePause  = 10 * time.Millisecond
)

// Reload implements api.Node. When nothing is refused the daemon ends, and run goes on with [proc.Replace].
func (r *Reloader) Reload(ctx context.Context) (api.Configuration, error) {
	c := r.source.configuration()
	if len(r.turn) > 0 {
		r.log.Info("reload waits for an earlier reload to finish")
	}
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return c, context.Cause(ctx)
	}
	if r.left {
		return c, &api.Error{What: "another reload is being put into force at this moment", Hint: "if the file was changed since, ask again"}
	}
	app.NotifySystemd(r.log, sd.SdNotifyReloading+"\n"+sd.SdNotifyMonotonicUsec())
	found, err := r.check(ctx)
	keep, refused := found.groups, found.refusals
	if err == nil {
		c.Refused = refused
		r.Refuse(refused)
	}
	if err == nil && len(refused) == 0 {
		for _, p := range found.warnings {
			r.log.Warn("configuration", "warning", p.String())
		}
		err = r.source.secure()
	}
	if err == nil && len(refused) == 0 {
		if err = r.leave(ctx, keep); err == nil {
			r.left = true
			for _, p := range found.warnings {
				c.Warnings = append(c.Warnings, p.String())
			}
			return c, nil
		}
	}
	TellRefused(r.log, refused)
	if err != nil {
		r.log.Warn("not reloaded", "reason", err)
	}
	app.NotifySystemd(r.log, sd.SdNotifyReady)
	return c, err
}

// check has the program that is to begin look at the file as its run will, and returns its verdict with all mistakes.
func (r *Reloader) check(ctx context.Context) (verdict, error) {
	if info, err := os.Stat(r.source.file); err == nil && !info.Mode().IsRegular() {
		return verdict{refusals: []string{r.source.file + ": is not a regular file, so it can't be read again; write the file's path after run -c, and restart"}}, nil
	}
	self, err := proc.Self()
	if err != nil {
		return verdict{}, err
	}
	answer, write := io.Pipe()
	var found verdict
	var unread error
	read := make(chan struct{})
	go func() {
		defer close(read)
		found, unread = readVerdict(answer)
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
		return verdict{}, err
	case unread != nil && says != "": // it isn't about what is in the file
		lines := strings.Split(says, "\n")
		return verdict{refusals: r.source.brief(lines, 0)}, nil
	case unread != nil:
		return verdict{}, fmt.Errorf("solevip check gave no answer that can be read: %w", unread)
	}
	more := slices.DeleteFunc(perm.ExposedPaths(r.flags, proc.Me()), func(p config.Problem) bool { return perm.ToldIn(found.mistakes, p) })
	// check knows nothing of the state directory, and that of an earlier release nothing of who may write.
	found.refusals = linesOf(slices.Concat(found.mistakes, perm.OncePerRemedy(more)))
	is, err := r.LedgerInForce(ctx)
	if err != nil {
		return verdict{}, err
	}
	if knows := max(found.ledger, 1); found.ok && knows < is {
		found.refusals = append(found.refusals, fmt.Sprintf("%s knows version %d of the ledger, and version %d is in force: install the newer release again", self, knows, is))
	}
	if !found.ok && len(found.refusals) == 0 {
		found.refusals = []string{"solevip check refuses it"}
	}
	found.refusals = r.source.brief(found.refusals, found.more)
	return found, nil
}

// leave ends the daemon with everything left up, when nothing is under way.
func (r *Reloader) leave(ctx context.Context, keep []string) error {
	ctx, cancel := context.WithTimeout(ctx, settleTime+r.hooks)
	defer cancel()
	for !r.requests.TryLock() {
		select {
		case <-time.After(settlePause):
		case <-ctx.Done():
			return &api.Error{What: "another request of an operator is still running", Hint: "ask again when it is over"}
		}
	}
	defer r.requests.Unlock()
	return r.Leave(ctx, keep)
}

// Wrap serves operators, and keeps a reload from cutting off what they asked for.
func (r *Reloader) Wrap(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost && req.URL.Path != api.ReloadPath {
			if !r.requests.TryRLock() {
				w.WriteHeader(http.StatusConflict)
				_ = json.NewEncoder(w).Encode(api.Error{What: "the daemon is being reloaded, and did not do this", Hint: "ask again in a moment"})
				return
			}
			defer r.requests.RUnlock()
		}
		h.ServeHTTP(w, req)
	})
}
