package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/hardware"
	"github.com/solevip/solevip/proc"
)

const (
	defaultConfig   = "/etc/solevip/solevip.yaml"
	defaultStateDir = "/var/lib/solevip"
	defaultRunDir   = "/run/solevip"
)

const runUsage = `run is the daemon of a node. It needs root (CAP_NET_ADMIN and CAP_NET_RAW) on a member.

  solevip run -c /etc/solevip/solevip.yaml
  solevip run -c /etc/solevip/solevip.yaml --node db1

The node's name is --node, else $SOLEVIP_NODE, else the host name.
SIGTERM hands all groups over, then stops the daemon. SIGHUP does the same as solevip reload.

A crashed daemon keeps its addresses if it restarts before its lease ends. If the configuration was
broken in the meantime, it uses the previous one.`

// runFlags are the flags of run, and of who looks at what run needs.
type runFlags struct{ config, node, stateDir, runDir string }

func (f *runFlags) add(c *cobra.Command) {
	c.Flags().StringVarP(&f.config, "config", "c", defaultConfig, "configuration file")
	c.Flags().StringVar(&f.node, "node", "", "this node's name in the file")
	c.Flags().StringVar(&f.stateDir, "state-dir", defaultStateDir, "directory for state that must survive a reboot, such as the ledger")
	c.Flags().StringVar(&f.runDir, "run-dir", defaultRunDir, "directory for the control socket and the groups' epoch files")
}

func newRun() *cobra.Command {
	c := &cobra.Command{Use: "run", Short: "run the daemon of this node", Long: runUsage, Args: exactly()}
	var f runFlags
	f.add(c)
	c.RunE = func(c *cobra.Command, _ []string) error { return run(c.Context(), f, logTo(c.ErrOrStderr())) }
	return c
}

// nodeName is the node that this machine is.
func nodeName(flag string) (string, error) {
	if name := cmp.Or(flag, os.Getenv("SOLEVIP_NODE")); name != "" {
		return name, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", hint{fmt.Errorf("host name: %w", err), "give the node's name with --node"}
	}
	short, _, _ := strings.Cut(host, ".")
	return short, nil
}

// stack undoes named steps in the reverse order of their making.
type stack struct {
	log   *slog.Logger
	steps []func()
}

func (s *stack) onStop(name string, undo func() error) {
	s.steps = append(s.steps, func() {
		if err := undo(); err != nil {
			s.log.Error("stop failed", "step", name, "error", err)
		}
	})
}

func (s *stack) stop() {
	for i := len(s.steps) - 1; i >= 0; i-- {
		s.steps[i]()
	}
}

// run is the daemon: it works until ctx ends, and returns only then. A reload, or a new file that doesn't work out after a crash or a reload, has
// another process take this one's place.
func run(ctx context.Context, f runFlags, stderr io.Writer) error {
	for _, path := range []*string{&f.config, &f.stateDir, &f.runDir} { // programs are run elsewhere
		var err error
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	s, err := openSource(f)
	if err == nil {
		err = work(ctx, f, s, stderr)
	}
	if err == nil {
		return s.drop()
	}
	return s.next(ctx, err)
}

// work builds the parts in order, works until ctx ends, and stops them backwards.
func work(ctx context.Context, f runFlags, s *source, stderr io.Writer) error {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP) // which would end the process without handing over
	ordinary := takePriority()
	node, err := nodeName(f.node)
	if err != nil {
		return err
	}
	agents := newAgents()
	conf, err := s.configure(ctx, node, f, agents)
	if err != nil {
		return err
	}
	defer tuneRuntime(conf)()
	out := newLogWriter(stderr)
	defer out.Close() // last; there is nowhere left to complain
	log := newLog(out, conf.Log).With("node", node)
	slog.SetDefault(log)
	for _, w := range conf.Warnings {
		log.Warn("configuration", "warning", w.String())
	}
	tellRefused(log, s.Refused)
	tellPriority(log, ordinary)
	undo := &stack{log: log}
	defer undo.stop()

	_, unnoted := os.Stat(f.programs())
	boot, err := f.own(undo, node)
	if err != nil {
		return err
	}
	alone, err := holdName(undo, conf, node, unnoted == nil)
	if err != nil {
		return err
	}
	log.Info("starting", "version", version(), "boot", boot.String(), "ttl", conf.Timing.TTL, "margin", conf.Timing.Margin)

	life, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	start := life
	if s.former != nil { // what may be up can only be handed over by a daemon that has begun
		start = context.WithoutCancel(ctx)
	}
	w := &wiring{conf: conf, node: node, boot: boot, flags: f, log: log, undo: undo, fail: fail, agents: agents, source: s}
	o, err := w.options(start)
	if err != nil {
		return err
	}
	o.Alone = alone
	s.follow(ctx, &o, fail)
	out.warn(&o)
	d, err := daemon.New(o)
	if err != nil {
		return err
	}
	r := newReloader(d, s, f, node, conf, log)
	if err := serve(undo, f.runDir, r); err != nil {
		return err
	}
	r.heed(undo, hup)
	w.serveMetrics(d)
	if err := d.Run(life); err != nil {
		return err
	}
	w.stopped = true
	if failed, ok := errors.AsType[broken](context.Cause(life)); ok {
		return failed
	}
	return nil
}

// own makes this process the only one of its directories, ends what an earlier one left running, and returns the boot that it belongs to.
func (f runFlags) own(undo *stack, node string) (arbiter.Boot, error) {
	for _, dir := range []string{f.stateDir, f.runDir} {
		unlock, err := daemon.Lock(dir)
		switch {
		case errors.Is(err, os.ErrPermission):
			return arbiter.Boot{}, hint{err, "run it as root"}
		case errors.Is(err, daemon.ErrInUse):
			return arbiter.Boot{}, hint{err, "one daemon for one --state-dir and one --run-dir"}
		case err != nil:
			return arbiter.Boot{}, hint{err, "it must be a directory that can be written; see df " + dir}
		}
		undo.onStop("lock of "+dir, unlock)
	}
	ended, err := proc.EndLeftovers(f.programs())
	if err != nil {
		return arbiter.Boot{}, fmt.Errorf("programs that an earlier daemon left running: %w", err)
	}
	if ended > 0 {
		undo.log.Warn("killed what an earlier daemon's hooks and scripts had not finished", "processes", ended)
	}
	return f.home().Identity(node, os.Getenv("SOLEVIP_BOOT_ID"))
}

func (f runFlags) home() daemon.Home { return daemon.Home{State: f.stateDir, Run: f.runDir} }

// machineID tells this machine from others. Who says by SOLEVIP_BOOT_ID which boot this is plays a machine, and is not known by the real one's.
func machineID() string {
	if os.Getenv("SOLEVIP_BOOT_ID") != "" {
		return arbiter.UnknownMachine
	}
	return cmp.Or(hardware.Look(os.DirFS("/")).ID, arbiter.UnknownMachine)
}

// machineUUID is the UUID that a device which cuts this machine's power may say, too. Daemons that
// play machines read the real one's: what several nodes have tells none of them.
func machineUUID() string { return hardware.UUID(os.DirFS("/")) }

// tellSystemd does nothing when systemd did not start the daemon.
func tellSystemd(log *slog.Logger, state string) {
	if _, err := sd.SdNotify(false, state); err != nil {
		log.Warn("systemd was not told", "error", err)
	}
}

// broken is a part that failed for good: the daemon ends, and its service manager starts it anew.
type broken struct{ error }

func (b broken) Unwrap() error { return b.error }

func newLog(w io.Writer, l config.Log) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.Level)); err != nil {
		level = slog.LevelInfo // config allows only the four names
	}
	o := &slog.HandlerOptions{Level: level}
	if l.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}
