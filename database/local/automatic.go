package local

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
)

// automaticSuffix ends the name of old data that an automatic rebuild has kept.
const automaticSuffix = "-auto"

// tokenNote is a file with the ID of the data that the last automatic rebuild received, and its token.
func (e Exchange) tokenNote() string { return filepath.Join(e.Data, ".solevip-rebuilt") }

// idOf returns the [dbstate.State.Copy] of the data in a directory.
func (e Exchange) idOf(dir string) string {
	return cmp.Or(CopyID(filepath.Join(dir, cmp.Or(e.Identity, e.Vital))), CopyID(filepath.Join(dir, e.Vital)))
}

// noteToken records the new data of an automatic rebuild before they take their place.
func (e Exchange) noteToken() error {
	if e.Automatic == "" {
		return nil
	}
	// The user owns the note, because PostgreSQL's tools fail at a file that they can't read.
	return OwnerOf(e.Data).WriteFile(e.tokenNote(), []byte(e.idOf(e.Fresh())+" "+e.Automatic))
}

// RebuildState returns what the files of a server in a state say about automatic rebuilds.
func (e Exchange) RebuildState(s dbstate.State) (r dbstate.Rebuild) {
	if s.Writable {
		return r
	}
	note, _ := OwnerOf(e.Data).ReadFile(e.tokenNote())
	if id, token, _ := strings.Cut(string(note), " "); id != "" && id == s.Copy {
		r.Token = token
	}
	kept := e.keptPaths()
	if i := slices.IndexFunc(kept, func(path string) bool { return strings.HasSuffix(path, automaticSuffix) }); i >= 0 {
		r.KeptCopy = kept[i]
	}
	return r
}
