package local

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/solevip/solevip/database/internal/confine"
)

// findingsNote is the keeper's note in a data directory. An [Exchange] moves it with the old data.
const findingsNote = "solevip.findings"

// ReadFindings returns the keeper's note in a data directory, or nil if there is none.
func ReadFindings(data string) ([]byte, error) {
	text, err := confine.ReadNote(filepath.Join(data, findingsNote))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// WriteFindings replaces that note durably, or removes it if the text is nil. The user owns it, because
// PostgreSQL's tools fail at a file that they can't read.
func WriteFindings(data string, text []byte) error {
	path := filepath.Join(data, findingsNote)
	if text == nil {
		return confine.RemoveNote(path)
	}
	return OwnerOf(data).WriteFile(path, text)
}
