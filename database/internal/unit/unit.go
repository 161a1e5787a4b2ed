// Package unit is the systemd unit of a database server, as far as all kinds share it: the part of
// the drop-in that hands the group over before a stop, and the note by which the daemon tells that
// stop from a crash. It does not decide when a server starts or stops.
package unit

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/problem"
)

// Unit is a server's service.
type Unit struct {
	Name string // with ".service"
	// Notes is the directory in which the unit notes a stop. It must be empty after a boot.
	Notes string
}

// Named is the service with this name, which may lack its suffix.
func Named(name string) Unit {
	return Unit{Name: strings.TrimSuffix(name, ".service") + ".service", Notes: database.UnitNotes}
}

// stopping exists from the beginning of an ordered stop, and stopped from its end. Each start
// removes both.
func (u Unit) stopping() string { return filepath.Join(u.Notes, u.Name+".stopping") }
func (u Unit) stopped() string  { return filepath.Join(u.Notes, u.Name+".stopped") }

// own exists beside them if the stop is solevip's: see [Unit.Stop]. Each start removes it, too.
func (u Unit) own() string { return filepath.Join(u.Notes, u.Name+".own") }

// Stopped reads the notes.
func (u Unit) Stopped() dbstate.Stop {
	done := exists(u.stopped())
	if !done && !exists(u.stopping()) || done && exists(u.own()) {
		return dbstate.Stop{}
	}
	return dbstate.Stop{Ordered: true, Done: done, Undo: "systemctl start " + u.Name}
}

// MayStart refuses to undo an operator's stop. One may come at any time in a step that restarts the server.
func (u Unit) MayStart() error {
	if stop := u.Stopped(); stop.Ordered {
		return errors.New(stop.String())
	}
	return nil
}

// ForgetStop removes the notes of a stop that solevip itself ordered, or that a later order ends.
func (u Unit) ForgetStop() error {
	for _, path := range []string{u.stopping(), u.stopped(), u.own()} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// DropIn is the file by which solevip changes the unit.
func (u Unit) DropIn() string { return "/etc/systemd/system/" + u.Name + ".d/solevip.conf" }

// Outdated reports a drop-in at a path that does not note stops, or lacks the server's data
// directory where it needs that. A missing one is not reported.
func (u Unit) Outdated(path string, data ...string) []dbstate.Problem {
	why := "names another data directory, so the server may start writable"
	if text, err := os.ReadFile(path); err == nil && !strings.Contains(string(text), u.stopping()) {
		why = "is from an older release: a stop of the server counts as a crash"
	} else if err != nil || strings.Contains(string(text), filepath.Join(data...)) {
		return nil
	}
	return []dbstate.Problem{{
		Code: problem.DatabaseUnit, Text: "the drop-in of " + u.Name + " " + why,
		Remedy: "to write the new one, without a restart", Verb: "init",
	}}
}

// Missing reports that there is no drop-in at a path.
func (u Unit) Missing(path string) []dbstate.Problem {
	if exists(path) {
		return nil
	}
	return []dbstate.Problem{{
		Code:   problem.DatabaseUnit,
		Text:   u.Name + " is missing solevip's drop-in, so the server may start writable",
		Remedy: "to write " + path, Verb: "init",
		Warns: true,
	}}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// StartsAtBoot reports whether a socket unit is enabled. It runs no program, so a look may call it.
func StartsAtBoot(socket string) bool {
	target, _ := os.Readlink("/etc/systemd/system/" + socket)
	masked := target == os.DevNull
	return !masked && exists("/etc/systemd/system/sockets.target.wants/"+socket)
}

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
