package local

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/confine"
)

// Sidecar is a small file beside a data directory. It outlasts a rewind and a rebuild.
type Sidecar struct{ data, path string }

// SidecarOf returns the file .solevip-NAME.KIND, beside the data directory NAME.
func SidecarOf(data, kind string) Sidecar {
	data = filepath.Clean(data)
	return Sidecar{data, filepath.Join(filepath.Dir(data), ".solevip-"+filepath.Base(data)+"."+kind)}
}

// Read returns nil if the file doesn't exist.
func (s Sidecar) Read() ([]byte, error) {
	text, err := confine.To(s.data).Beside().ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// Write replaces the file durably.
func (s Sidecar) Write(text []byte) error { return confine.To(s.data).Beside().WriteFile(s.path, text) }

// Remove deletes the file.
func (s Sidecar) Remove() error { return confine.To(s.data).Beside().Remove(s.path) }

// maxRemovals is how many entries the list of removed transactions keeps.
const maxRemovals = 50

// ReadRemovals lists the transactions that solevip has removed from a server, oldest first.
func ReadRemovals(data string) ([]string, error) {
	text, err := SidecarOf(data, "removed").Read()
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), err
}

// AddRemoval adds the positions of some transactions to that list, with the time. A repeated attempt
// adds nothing. A failure is only logged, because it must not keep a server from rejoining.
func AddRemoval(log *slog.Logger, data, positions string) {
	if err := addRemoval(data, positions); err != nil {
		log.Warn("could not add removed transactions to the list of db extra", "positions", positions, "err", err)
	}
}

func addRemoval(data, positions string) error {
	all, err := ReadRemovals(data)
	positions = " " + strings.Join(strings.Fields(positions), " ")
	if err != nil || slices.ContainsFunc(all, func(entry string) bool { return strings.HasSuffix(entry, positions) }) {
		return err
	}
	all = append(all[max(0, len(all)+1-maxRemovals):], time.Now().UTC().Format(time.RFC3339)+positions)
	return SidecarOf(data, "removed").Write([]byte(strings.Join(all, "\n") + "\n"))
}
