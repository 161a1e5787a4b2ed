// Package setup has the steps that the setups of all servers share: files that can be taken back, a
// restart that goes back to the old settings, and checks of programs and memory. It knows no kind
// of server, and runs no step itself.
package setup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/unit"
)

// Write is the step that writes a file which all may read, unless it is so already.
func Write(path, text string) []database.Step {
	if now, err := confine.ReadConfig(path); err == nil && string(now) == text {
		return nil
	}
	return []database.Step{Change("write "+path, func() error { return Put(path, text) }, path)}
}

// Change is a step that changes some files. Its Undo puts them back as they were before.
func Change(text string, change func() error, paths ...string) database.Step {
	before := map[string]*string{} // nil: there was no such file
	return database.Step{
		Text: text,
		Do: func(context.Context) error {
			for _, path := range paths {
				switch was, err := confine.ReadConfig(path); {
				case err == nil:
					before[path] = new(string(was))
				case errors.Is(err, fs.ErrNotExist):
					before[path] = nil
				default:
					return err
				}
			}
			return change()
		},
		Undo: func(context.Context) (failed error) {
			for path, was := range before {
				if was != nil {
					failed = errors.Join(failed, Put(path, *was))
				} else if err := confine.RemoveConfig(path); err != nil {
					failed = errors.Join(failed, err)
				}
			}
			return failed
		},
	}
}

// Put replaces a file whole, so that a server never reads half of it. All may read it.
func Put(path, text string) error {
	return confine.WriteConfig(path, []byte(text), func(f *os.File) error { return f.Chmod(0o644) })
}

// DropIn is the step that writes a unit's drop-in and has systemd read it. If an earlier setup ended
// between the two, the step does the rest.
func DropIn(ctx context.Context, u unit.Unit, text string) []database.Step {
	if write := Write(u.DropIn(), text); len(write) > 0 || u.Property(ctx, "NeedDaemonReload") != "yes" {
		return then(write, u.Load)
	}
	return []database.Step{{Text: "systemctl daemon-reload: the files of " + u.Name + " have changed", Do: u.Load}}
}

// then has a function follow each of some steps, and each Undo.
func then(steps []database.Step, next func(context.Context) error) []database.Step {
	after := func(first func(context.Context) error) func(context.Context) error {
		if first == nil {
			return nil
		}
		return func(ctx context.Context) error {
			if err := first(ctx); err != nil {
				return err
			}
			return next(ctx)
		}
	}
	steps = slices.Clone(steps)
	for i, s := range steps {
		steps[i].Do, steps[i].Undo = after(s.Do), after(s.Undo)
	}
	return steps
}

// Lasting returns the steps without their Undo.
func Lasting(steps []database.Step) []database.Step {
	steps = slices.Clone(steps)
	for i := range steps {
		steps[i].Undo = nil
	}
	return steps
}
