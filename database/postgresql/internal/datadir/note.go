package datadir

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"strconv"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// Note is what solevip records about the data, in [NoteFile]. The field names are the file's
// format.
type Note struct {
	// RunID is the server's run ID. The data contain all that the standby acknowledged, so the ID
	// lasts as long as they do.
	RunID string `json:"Life"`
	// Born is when the control file was created. It differs in a note that was copied with another
	// server's data, and such a note is ignored.
	Born string `json:"Born"`
	// With is the incarnation ID of the standby for which all commits after Since have waited. It
	// is empty if commits don't wait, or if some didn't.
	With  string  `json:"With,omitempty"`
	Since wal.LSN `json:"Since,omitempty"`
	// Doubt is the position up to which a standby that is no member may have acknowledged commits.
	Doubt wal.LSN `json:"Doubt,omitempty"`
	// Archives is the position from which this server has archived the WAL since its promotion.
	Archives backlog.Mark `json:"Archives,omitempty"`
	// Inherits says that the end of the WAL came from another primary, whose unarchived files the
	// next promotion takes over. A primary that only restarts knows its own.
	Inherits bool `json:"Inherits,omitempty"`
	// Alias is the suffix of the name under which this standby connects; see package standbys.
	Alias string `json:"Alias,omitempty"`
}

// WithoutStandby returns the note for a server whose commits may end without a synchronous standby.
func (n Note) WithoutStandby() Note {
	n.With, n.Since, n.Doubt = "", 0, 0
	return n
}

// Note reads the note. Data without a note of their own get an incarnation ID that is derived from
// their creation time.
func (d Dir) Note() Note {
	n, _ := d.readNote()
	return n
}

// HasNote reports whether solevip has ever promoted these data, or made them follow a primary.
func (d Dir) HasNote() bool {
	_, own := d.readNote()
	return own
}

func (d Dir) readNote() (n Note, own bool) {
	born, _ := local.Born(d.Path(ControlFile))
	if text, err := d.Read(NoteFile); err == nil && json.Unmarshal(text, &n) == nil && n.RunID != "" && n.Born == born {
		return n, true
	}
	h := fnv.New64a()
	fmt.Fprint(h, born)
	return Note{RunID: strconv.FormatUint(h.Sum64(), 16), Born: born}, false
}

// WriteNote replaces the note.
func (d Dir) WriteNote(n Note) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return d.Write(NoteFile, string(text))
}

// NewIncarnation gives the data a new incarnation ID, and with it a new standby name.
func (d Dir) NewIncarnation() error {
	if err := d.WriteNote(Note{RunID: rand.Text(), Born: d.Note().Born}); err != nil {
		return err
	}
	return d.Remove(ExposedPasswordFile)
}

// A standby's WAL receiver reads the password from a file, by a path relative to the data
// directory. A copy of the standby has the same path in its settings, and must find nothing there.
const (
	// omitted is a directory that backup tools skip. The server only clears the one below base.
	omitted = "pgsql_tmp"
	// PasswordFile is used where the server can't read a file beside its data.
	PasswordFile = omitted + "/solevip.pass"
	// ExposedPasswordFile is the file of earlier releases. It stays until the standby has a name
	// that its backups lack.
	ExposedPasswordFile = "solevip.pass"
)

// PasswordLine returns the contents of a password file.
func PasswordLine(password string) string { return "*:*:*:*:" + password + "\n" }

// PasswordExposed reports whether backups of this standby can log in under its name.
func (d Dir) PasswordExposed() bool {
	_, err := os.Stat(d.Path(ExposedPasswordFile))
	return err == nil
}

// WritePassword writes [PasswordFile]. The server needn't run.
func (d Dir) WritePassword(password string) error {
	if err := d.Owner().Do(func() error { return os.MkdirAll(d.Path(omitted), 0o700) }); err != nil {
		return err
	}
	return d.Write(PasswordFile, PasswordLine(password))
}

// OuterPasswordFile returns the WAL receiver's path to a password file beside the data directory,
// which no copy of the data contains. The path leads through the omitted directory, so a backup
// that is restored beside the data doesn't find the file either.
func (d Dir) OuterPasswordFile(port uint16) string {
	return fmt.Sprintf("%s/../../.solevip-%d.pass", omitted, port)
}

// HasPassword reports whether the WAL receiver would find this password. If both files exist, the
// one in the data directory is in use.
func (d Dir) HasPassword(password string, port uint16) bool {
	text, err := d.Read(PasswordFile)
	if err != nil {
		text, _ = d.Owner().ReadFile(string(d) + "/../" + filepath.Base(d.OuterPasswordFile(port))) // the kernel resolves the dots
	}
	return string(text) == PasswordLine(password)
}
