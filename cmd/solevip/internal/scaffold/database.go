package scaffold

import (
	"errors"
	"fmt"
	"strings"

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

func (s *setup) parseAsync(text string) error {
	for name := range strings.SplitSeq(text, ",") {
		i := indexOf(s.Members, strings.TrimSpace(name))
		if i < 0 {
			return fmt.Errorf("%q is not one of --members", name)
		}
		s.async = append(s.async, s.Members[i].Name)
	}
	if s.Database.Name == "" || len(s.Members)-len(s.async) < 2 {
		return errors.New("needs --database, and two other members")
	}
	return nil
}
