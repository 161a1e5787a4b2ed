package scaffold

import (
	"errors"

	"github.com/solevip/solevip/internal/host/input"
)

// databasePassword is each member's file with the password of the database's administrator.
const databasePassword = "database.password"

const databaseIntro = `
If a database's root or postgres needs a password, run init with --database-password-file FILE.

`

func (s *setup) parseDatabasePassword(path string) error {
	if s.Database.Name == "" {
		return errors.New("needs --database")
	}
	content, err := s.sources.read(path)
	if s.databasePassword = input.Decoded(content); err == nil && len(s.databasePassword) == 0 {
		return errors.New(path + " is empty")
	}
	return err
}
