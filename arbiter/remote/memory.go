package remote

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/problem"
)

// memory is which ledger this node has been part of. Arbiters that were made anew, or others, know
// nothing of who holds what: epochs would begin again, and a group that somebody still holds would
// be free. So a node goes on with the ledger that it knows or with none, until an operator has made
// sure that nobody holds anything and deletes the file.
type memory struct {
	path   string
	ledger string // "" as long as this node was part of none
}

const memoryFile = "remote-ledger.json"

type remembered struct {
	Ledger string `json:"ledger"`
}

// noMemory is the [Options.Dir] of whoever only looks: nothing is read from a disk, or written.
const noMemory = os.DevNull

func openMemory(dir string) (memory, error) {
	if dir == noMemory {
		return memory{}, nil
	}
	m := memory{path: filepath.Join(dir, memoryFile)}
	b, err := os.ReadFile(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	var r remembered
	if err == nil {
		err = json.Unmarshal(b, &r)
	}
	if err != nil || r.Ledger == "" {
		return m, fmt.Errorf("saved id of the ledger: %s can't be read (%v): stop the whole cluster, check that none of its VIPs is up, and delete the file", m.path, err)
	}
	m.ledger = r.Ledger
	return m, nil
}

// is compares, and remembers the first that it is told; the disk has it before anything else happens.
func (m *memory) is(ledger string) error {
	switch m.ledger {
	case ledger:
		return nil
	case "":
	default:
		return problem.Remedied(fmt.Errorf("%w: %s, not %s", ErrOtherLedger, ledger, m.ledger), problem.OtherLedger,
			"correct the list of arbiters, or, if their ledger was lost, stop all daemons and restore a backup with solevip ledger import")
	}
	if m.path == "" {
		m.ledger = ledger
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(m.path), 0o700); err != nil {
		return fmt.Errorf("save the ledger's id: %w", err)
	}
	b, err := json.Marshal(remembered{Ledger: ledger})
	if err != nil {
		return fmt.Errorf("save the ledger's id: %w", err)
	}
	if err := durable.WriteFile(m.path, append(b, '\n')); err != nil {
		return fmt.Errorf("save the ledger's id: %w", err)
	}
	m.ledger = ledger
	return nil
}
