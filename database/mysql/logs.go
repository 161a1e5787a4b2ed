package mysql

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/durable"
)

// indexNote is a file in the data directory with the path of the binary log's index. That path is
// needed while the server is down and can't be asked.
const indexNote = "solevip-log-index"

func (s *Server) noteIndex(f facts) {
	if index := f.set["log_bin_index"]; index != s.index() {
		if err := durable.WriteFile(filepath.Join(s.o.Data, indexNote), []byte(index)); err != nil {
			s.o.Log.Warn("could not record the binary log's location; after a crash this server may need a rebuild", "err", err)
		}
	}
}

func (s *Server) index() string {
	path, _ := local.ReadNote(filepath.Join(s.o.Data, indexNote))
	return string(path)
}

// logs are the paths in an index, oldest first.
func (s *Server) logs(index string) ([]string, error) { return logfile.Index(index, s.o.Data) }

// Binary logs outside of the data directory survive when the data are replaced. A server that read
// them would take their GTIDs for its own. So their index is put aside before a new copy starts.
const (
	freshMark   = "solevip-fresh" // a file in a copy that hasn't started yet
	asideSuffix = ".solevip-old"
)

// matchLogs puts the old index aside for a new copy, and brings it back for the old data.
func (s *Server) matchLogs() error {
	index := s.index()
	if index == "" {
		return nil
	}
	rename := func(from, to string) error { // the note may name any path
		return local.OwnerOf(s.o.Data).Do(func() error { return os.Rename(from, to) })
	}
	switch fresh, aside := exists(filepath.Join(s.o.Data, freshMark)), exists(index+asideSuffix); {
	case fresh && !aside && exists(index):
		return rename(index, index+asideSuffix)
	case !fresh && aside:
		return rename(index+asideSuffix, index)
	}
	return nil
}

// forgetOld deletes the old data and their logs, once the server runs with a new copy.
func (s *Server) forgetOld() error {
	if s.host.OnTrial() {
		return nil
	}
	mark, aside := filepath.Join(s.o.Data, freshMark), s.index()+asideSuffix
	if exists(mark) && s.index() != "" {
		old, _ := s.logs(aside)
		current, err := s.logs(s.index())
		for _, path := range old {
			if err == nil && !slices.Contains(current, path) {
				local.OwnerOf(s.o.Data).Remove(path)
			} // it only takes room
		}
		if err := local.OwnerOf(s.o.Data).Remove(aside); err != nil {
			return err
		}
	}
	return errors.Join(os.RemoveAll(mark), s.exchange().Forget())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
