package systemctl

import (
	"context"
	"os"
	"strings"
)

// ShuttingDown reports whether a reboot or shutdown has begun. That includes the time in which logind
// waits for inhibitors, after "systemctl reboot" has returned.
func ShuttingDown(ctx context.Context) bool {
	if !Booted() {
		return false
	}
	// The exit status is 0 only for "running". Nothing but a shutdown keeps systemd from answering.
	if state, _ := Run(ctx, "is-system-running"); state == "" || strings.TrimSpace(state) == "stopping" {
		return true
	}
	const logind = "org.freedesktop.login1"
	preparing, _ := run(ctx, "busctl", []string{ // a system without logind has no inhibitors
		"--auto-start=no", "get-property", logind, "/org/freedesktop/login1", logind + ".Manager", "PreparingForShutdown",
	})
	return strings.TrimSpace(preparing) == "b true"
}

// ShutdownScheduled reports whether logind has a reboot or shutdown scheduled, as by "shutdown -r +1".
func ShutdownScheduled() bool {
	_, err := os.Stat("/run/systemd/shutdown/scheduled")
	return err == nil
}
