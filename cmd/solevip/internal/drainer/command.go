package drainer

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/solevip/solevip/internal/host/systemctl"
)

// RunCommand runs the operator's command to its end. It never kills it, because a package manager may
// be at work. A terminal sends its signals to the command itself, so only SIGTERM is passed on.
func RunCommand(cmd *exec.Cmd) Outcome {
	signals := make(chan os.Signal, 4)
	// They stay caught, so that the end is reported even after a lost ssh session.
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGPIPE)
	if !signal.Ignored(syscall.SIGHUP) { // under nohup, the command must inherit that
		signal.Notify(signals, syscall.SIGHUP)
	}
	if err := cmd.Start(); err != nil {
		return Outcome{Failure: err.Error()}
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case s := <-signals:
			if s == syscall.SIGTERM {
				_ = cmd.Process.Signal(s) // it may have ended
			}
		case err := <-ended:
			ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
			defer cancel()
			return outcomeOf(err, systemctl.ShuttingDown(ctx), systemctl.ShutdownScheduled())
		}
	}
}

// outcomeOf judges a command's error. A shutdown ends the command that began it, and that is no failure.
func outcomeOf(err error, shuttingDown, scheduled bool) Outcome {
	if err != nil && !shuttingDown {
		return Outcome{Failure: err.Error()}
	}
	return Outcome{Reboots: shuttingDown || scheduled}
}
