package director

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/solevip/solevip/daemon/balance"
)

// state is what one process leaves to the next.
type state struct {
	Boot  string          `json:"Boot"`
	Held  map[string]bool `json:"Held"`
	Syncs bool            `json:"Syncs"` // the sync threads are ours
	balance.Memory
}

// stateFile exists while something of ours may be in the kernel. It need not survive a power cut,
// because the table doesn't.
type stateFile struct {
	path    string
	written []byte
}

func (f *stateFile) read(boot string) (state, error) {
	b, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return state{}, nil
	}
	var s state
	if err == nil {
		err = json.Unmarshal(b, &s)
	}
	if err != nil || s.Boot != boot {
		return state{}, err
	}
	return s, nil
}

func (f *stateFile) write(s state) error {
	b, err := json.Marshal(s)
	switch {
	case err != nil || bytes.Equal(b, f.written):
		return err
	case len(s.Owned) == 0 && !s.Syncs:
		if err = os.Remove(f.path); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	default:
		if err = os.WriteFile(f.path+".new", b, 0o600); err == nil {
			err = os.Rename(f.path+".new", f.path)
		}
	}
	if err != nil {
		return fmt.Errorf("state for the next reload not saved: %w", err)
	}
	f.written = b
	return nil
}
