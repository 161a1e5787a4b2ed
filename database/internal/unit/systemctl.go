package unit

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/solevip/solevip/internal/host/systemctl"
)

// Property is a property of the unit, or "" if systemd doesn't answer.
func (u Unit) Property(ctx context.Context, name string) string {
	out, err := systemctl.Run(ctx, "show", "--property="+name, u.Name)
	if _, value, found := strings.Cut("\n"+out, "\n"+name+"="); err == nil && found {
		value, _, _ = strings.Cut(value, "\n")
		return value
	}
	return ""
}

// Restart is one job, which systemd finishes even if the caller is killed.
func (u Unit) Restart(ctx context.Context) error {
	_, err := systemctl.Run(ctx, "restart", u.Name)
	return err
}

// Stop stops the unit for solevip's own work. If the caller ends meanwhile, a note keeps that stop
// from counting as an operator's, and the daemon starts the server again.
func (u Unit) Stop(ctx context.Context) error {
	if err := errors.Join(os.MkdirAll(u.Notes, 0o755), os.WriteFile(u.own(), nil, 0o644)); err != nil {
		return err
	}
	_, err := systemctl.Run(ctx, "stop", u.Name)
	if err != nil && ctx.Err() != nil { // the stop goes on
		return err
	}
	return errors.Join(err, u.ForgetStop())
}
