package unit

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/systemctl"
)

// Detach is the step that removes the drop-in, unless it is gone and systemd knows that.
func (u Unit) Detach(ctx context.Context) []database.Step {
	path := u.DropIn()
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && !loaded(ctx, u.Name, path) {
		return nil
	}
	return []database.Step{{
		Text: "remove " + path + ", and run systemctl daemon-reload",
		Do: func(ctx context.Context) error {
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			_ = os.Remove(filepath.Dir(path)) // it stays if it has other drop-ins
			_, err := systemctl.Run(ctx, "daemon-reload")
			return err
		},
	}}
}

// loaded reports whether systemd still goes by the file: a run may have ended before the reload.
func loaded(ctx context.Context, unit, path string) bool {
	paths, _ := systemctl.Run(ctx, "show", "--property=DropInPaths", "--value", unit)
	return slices.Contains(strings.Fields(paths), path)
}
