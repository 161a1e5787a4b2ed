package rundir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/internal/service"
)

// Started is what a holder has started of a group, and must stop whatever the file says by then. It
// is written before the first start, and cleared when everything was seen stopped.
type Started struct {
	Kernel   string       `json:"kernel"`
	Epoch    uint64       `json:"epoch"`
	List     service.List `json:"list,omitempty"`
	Promote  hook.Hook    `json:"promote,omitzero"`
	Demote   hook.Hook    `json:"demote,omitzero"`
	Database bool         `json:"database,omitempty"` // the group had one beside the hooks
	// Replaceable says that another demote hook in the file is taken for a correction of this one.
	Replaceable bool `json:"replaceable,omitempty"`
	// Progress has, by name, the items of the list that are not known to run.
	Progress map[string]Progress `json:"progress,omitempty"`
	// Inspection is saved once the stop has begun, because a later process can't repeat it. It alone
	// remains after the stop, because the process may end before the ledger has learned it.
	Inspection Inspection `json:"inspection,omitzero"`
}

// Inspection says whether a service was already stopped when the holder checked during a maintenance.
type Inspection struct {
	Epoch   uint64 `json:"epoch"` // 0 if nothing is known
	Stopped bool   `json:"stopped"`
}

// Progress is how far an item has got.
type Progress string

// What an item may be, other than running.
const (
	Unstarted Progress = "unstarted" // it was not started, or was seen stopped after a stop
	Unsettled Progress = "unsettled" // it has died, or is being started or stopped
	OnTrial   Progress = "on-trial"  // a reload has added it, and its first start has not succeeded
)

// HasItems reports whether the list has more than the marker of the addresses.
func (s *Started) HasItems() bool { return len(s.List) > 1 }

func startedPath(runDir, group string) string {
	return filepath.Join(runDir, "services", group+".json")
}

// StartedGroups names the groups that may have a [Started].
func StartedGroups(runDir string) (names []string) {
	if runDir == "" {
		return nil
	}
	files, _ := os.ReadDir(filepath.Dir(startedPath(runDir, "")))
	for _, f := range files {
		if name, is := strings.CutSuffix(f.Name(), ".json"); is {
			names = append(names, name)
		}
	}
	return names
}

// ReadStarted returns what a process under the boot's kernel has started of a group, or nil.
func ReadStarted(runDir, group string, boot arbiter.Boot) (*Started, error) {
	if runDir == "" {
		return nil, nil
	}
	b, err := os.ReadFile(startedPath(runDir, group))
	if errors.Is(err, fs.ErrNotExist) {
		return startedByOlder(runDir, group, boot), nil
	}
	var s Started
	if err == nil {
		err = json.Unmarshal(b, &s)
	}
	if err != nil || s.Kernel != boot.Kernel {
		return nil, err
	}
	return &s, nil
}

// startedByOlder finds the demote hook of a release that kept it only in the group's file.
func startedByOlder(runDir, group string, boot arbiter.Boot) *Started {
	f, err := ReadGroup(runDir, group)
	if err != nil || f.RecordsStarts || f.Boot != boot || f.Holder != boot.Node || f.Left == nil || f.Left.Demote.Path == "" {
		return nil
	}
	return &Started{Epoch: f.Epoch, Demote: f.Left.Demote, Database: f.Left.Addresses != "", Replaceable: true}
}

// WriteStarted replaces a group's [Started], or removes it for nil. Only its owner may read it,
// because an agent's options may be secret.
func WriteStarted(runDir, group string, boot arbiter.Boot, s *Started) error {
	if runDir == "" {
		return nil
	}
	path := startedPath(runDir, group)
	if s == nil {
		return Marker{path}.Remove()
	}
	stamped := *s
	stamped.Kernel = boot.Kernel
	return writeFileAs(path, stamped, 0o600)
}
