package mysqlbase

import (
	"context"
	"regexp"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// OwnStatement ends each other statement that solevip puts before the operator's in init_connect or
// init_slave. Such a statement has no semicolon.
const OwnStatement = " /* solevip */"

var ownStatements = regexp.MustCompile(`^([^;]*` + regexp.QuoteMeta(OwnStatement) + `(; |$))+`)

// OperatorsPart returns init_connect or init_slave without any of solevip's statements.
func OperatorsPart(text string) string {
	return ownStatements.ReplaceAllString(withoutStatement(text, oldGate), "")
}

// AddStatement puts a statement before those in init_connect or init_slave, unless it is there.
func (c *Session) AddStatement(ctx context.Context, variable, statement string) error {
	return c.editStatements(ctx, variable, func(list string) string {
		if strings.Contains(list, statement) {
			return list
		}
		return strings.TrimSuffix(statement+"; "+list, "; ")
	})
}

// RemoveStatement undoes [Session.AddStatement].
func (c *Session) RemoveStatement(ctx context.Context, variable, statement string) error {
	return c.editStatements(ctx, variable, func(list string) string { return withoutStatement(list, statement) })
}

func withoutStatement(list, statement string) string {
	before, after, _ := strings.Cut(list, statement)
	if after == "" && before != list {
		return strings.TrimSuffix(before, "; ")
	}
	return before + strings.TrimPrefix(after, "; ")
}

// editStatements reads the variable itself, because the server's lists cut long values off.
func (c *Session) editStatements(ctx context.Context, variable string, edit func(string) string) error {
	row, err := c.Row(ctx, "SELECT @@global."+variable+" AS list")
	if list := edit(row["list"]); err == nil && list != row["list"] {
		return c.Exec(ctx, "SET GLOBAL "+variable+" = ?", list)
	}
	return err
}

// oldGate is what release 0.5.0 put into init_connect during a switchover. It stayed if the daemon died.
const oldGate = "DO IF(LEFT(USER(), 8) = 'solevip_', 0, GET_LOCK('solevip.closing', 3600) + " +
	"RELEASE_LOCK('solevip.closing'))"

func oldGateProblems(set map[string]string) []dbstate.Problem {
	if !strings.Contains(set["init_connect"], oldGate) {
		return nil
	}
	return []dbstate.Problem{{
		Code: problem.BeingFixed, Fixable: true,
		Text: "init_connect has a statement from an interrupted switchover; solevip removes it",
	}}
}

// RemoveOldGate takes the server's variables, and does nothing unless init_connect has that statement.
func (c *Session) RemoveOldGate(ctx context.Context, set map[string]string) error {
	if !strings.Contains(set["init_connect"], oldGate) {
		return nil
	}
	return c.RemoveStatement(ctx, "init_connect", oldGate)
}
