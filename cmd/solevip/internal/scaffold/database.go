package scaffold

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/internal/host/input"
)

// databasePassword is each member's file with the password of the database's administrator.
const databasePassword = "database.password"

const databaseIntro = `
If a database's root or postgres needs a password, run init with --database-password-file FILE.

`

const standbyDetached = "standby-detached"

// unfencedRisk is what a failover without a fence gives up.
const unfencedRisk = "The old primary may still run and archive its logs. Clients that connect directly to its server\nmay read old data or lose commits."

const detachedTradeOff = "With standby-detached, the standby takes over even if no fence device answers.\n" + unfencedRisk

// fencesDatabase reports whether the group may accept standby-detached.
func (s *setup) fencesDatabase() bool {
	return s.Database.Name != "" && s.Protection == config.ProtectFence && len(s.plan.levels) > 0
}

func (s *setup) parseAccept(text string) error {
	text = strings.ToLower(text)
	s.acceptsDetached = slices.Contains([]string{standbyDetached, "yes", "y"}, text)
	switch {
	case !s.acceptsDetached && !slices.Contains([]string{"no", "n", none}, text):
		return fmt.Errorf("write %s or no, not %q", standbyDetached, text)
	case s.acceptsDetached && !s.fencesDatabase():
		return errors.New("needs --database and a device that cuts the power; with --protection lease, leave it out")
	}
	return nil
}

func (s *setup) parseDatabase(text string) (err error) {
	if text = strings.ToLower(text); text != none {
		s.Database, err = dbkind.Lookup(text)
	} else if s.nodePort != 0 {
		err = errors.New("a node port needs a database")
	}
	return err
}

func (s *setup) parseDatabasePassword(path string) error {
	if s.Database.Name == "" {
		return errors.New("needs --database")
	}
	content, err := s.sources.read(path)
	if err != nil {
		return err
	}
	if s.databasePassword, err = input.Decode(content); err == nil && len(s.databasePassword) == 0 {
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
