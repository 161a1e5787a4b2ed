package postgresql

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"os"
	"strconv"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// note is what a file beside the data says of them.
type note struct {
	// Life is that of the data. What a standby acknowledged is in them, so it ends with them.
	Life string
	// Born is when the control file was made: with the data of another server comes its note, which
	// isn't about these.
	Born string
	// With is the life of the partner for which all commits behind Since wait. Empty: they don't,
	// or some didn't.
	With  string  `json:",omitempty"`
	Since wal.LSN `json:",omitempty"`
	// Doubt is the place up to which a stranger may have acknowledged commits.
	Doubt wal.LSN `json:",omitempty"`
	// Archives says from where on this server archives the log, since it took over.
	Archives backlog.Mark `json:",omitempty"`
	// Inherits says that the end of the log is another writer's, whose backlog the next opening takes
	// over. A writer that only restarts knows its own.
	Inherits bool `json:",omitempty"`
	// Alias ends the name under which this standby connects: see [partnerName].
	Alias string `json:",omitempty"`
}

// unpaired is the note of a server whose commits may end without a partner.
func (n note) unpaired() note {
	n.With, n.Since, n.Doubt = "", 0, 0
	return n
}

// note reads it. Data without one that is theirs live from when they were made.
func (s *Server) note() note {
	born, _ := local.Born(s.file(controlFile))
	var n note
	if text, err := s.read(noteFile); err == nil && json.Unmarshal(text, &n) == nil && n.Life != "" && n.Born == born {
		return n
	}
	h := fnv.New64a()
	fmt.Fprint(h, born)
	return note{Life: strconv.FormatUint(h.Sum64(), 16), Born: born}
}

func (s *Server) writeNote(n note) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return s.write(noteFile, string(text))
}

// beginLife says that these data aren't what they were.
func (s *Server) beginLife() error {
	if err := s.writeNote(note{Life: rand.Text(), Born: s.note().Born}); err != nil {
		return err
	}
	return os.RemoveAll(s.file(exposedPasswordFile))
}
