// Package access reads and replaces pg_hba.conf and pg_ident.conf on a running server. It plans
// solevip's own lines, whose text comes from package hba, and it adopts the primary's files. It
// does not decide when either happens.
package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/hba"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/role"
)

// These names stand for the two files among the compared settings, wherever the files are.
const (
	HBAName   = "pg_hba.conf"
	IdentName = "pg_ident.conf"
)

// Rules are the access rules of the server on this node.
type Rules struct {
	Data     datadir.Dir
	Accounts *accounts.Store // knows the members' addresses and their TLS settings
	Server   pgsql.Endpoint  // for a trial login after a change
}

// File is a file of access rules, with the text that it should have.
type File struct{ Path, Text string }

// write replaces the file, and gives it the mode of the file like.
func (f File) write(as confine.User, like string) error {
	return as.Replace(f.Path, []byte(f.Text), like, rulesName.MatchString(filepath.Base(like)))
}

// rulesName matches the files that root replaces where the server's user may not. The server says
// where its rules are, and could name any file of root's.
var rulesName = regexp.MustCompile(`(^|[_.-])(hba|ident)([_.-].*)?\.conf$`)

// Plan is pg_hba.conf with solevip's lines as they should be.
type Plan struct {
	File
	Changed bool
	Opens   bool   // the change admits the account from everywhere, which only "db init" may do
	Lockout string // why the members can't satisfy the rules, or ""
}

// rulesQuery also asks whether each rule is in the main file. Since version 16 that may include
// others.
const rulesQuery = `SELECT line_number AS line, coalesce(to_jsonb(r)->>'file_name', current_setting('hba_file')) = current_setting('hba_file') AS main, type, address,
	netmask, auth_method, array_to_string(database, E'\n') AS databases, array_to_string(user_name, E'\n') AS users, array_to_string(options, E'\n') AS options
	FROM pg_hba_file_rules AS r; SELECT current_setting('hba_file') AS path, current_setting('ssl') AS ssl`

// Plan plans solevip's lines. With keepOpen the unrestricted lines of an earlier release stay,
// because others may rely on them.
func (a Rules) Plan(ctx context.Context, c pgsql.Querier, keepOpen bool) (Plan, error) {
	all, err := c.All(ctx, rulesQuery)
	if err != nil {
		return Plan{}, err
	}
	path := all[1][0]["path"]
	text, err := a.Data.Owner().ReadFile(path)
	now := string(text)
	tabled, unread := role.PasswordInTable(ctx, c)
	if errors.Is(unread, database.ErrNotSetUp) {
		unread = nil
	}
	earlier := keepOpen && tabled != "" && !hba.HasMembers(now)
	edited := slices.ContainsFunc(all[0], func(r map[string]string) bool { return slices.Contains(strings.Split(r["users"], "\n"), role.Name) })
	switch err := cmp.Or(err, unread); {
	case err != nil || earlier && edited || hba.IsOpen(now) && (keepOpen || !a.Accounts.Shared()):
		return Plan{}, err
	case earlier || !a.Accounts.Shared(): // the members can't report their other addresses
		return Plan{File: File{path, hba.Open + now}, Changed: true, Opens: true}, nil
	}
	var operators []hba.Rule
	for _, r := range all[0] {
		line, _ := strconv.Atoi(r["line"])
		if r["type"] == "" {
			return Plan{}, fmt.Errorf("the server refuses line %d of %s; see pg_hba_file_rules", line, HBAName)
		}
		if r["main"] != "t" || !hba.IsOwn(now, line) {
			operators = append(operators, hba.Rule{Line: line, Type: r["type"], Address: r["address"], Netmask: r["netmask"], Method: r["auth_method"],
				Databases: strings.Split(r["databases"], "\n"), Users: strings.Split(r["users"], "\n"), Options: strings.Split(r["options"], "\n")})
		}
	}
	// In the automatic mode the members don't go back to plain connections when somebody turns ssl off.
	stays := a.Accounts.TLS().Mode == accounts.Automatic && hba.RequiresTLS(now)
	tls := all[1][0]["ssl"] == "on" || a.Accounts.TLS().Required() || stays
	lines, asks := hba.Lines(a.Accounts.Addresses(), tls, operators)
	own := Plan{File: File{path, hba.With(now, lines)}}
	if own.Changed = own.Text != now; asks != 0 && a.Accounts.TLS().Cert == "" {
		own.Lockout = fmt.Sprintf("members can't connect: line %d of %s asks for a client certificate", asks, HBAName)
	}
	return own, nil
}

// Write replaces a file, and reloads the server.
func (a Rules) Write(ctx context.Context, c pgsql.Querier, f File) error {
	if err := f.write(a.Data.Owner(), f.Path); err != nil {
		return err
	}
	return c.Reload(ctx)
}

// WithOwnLines adds lines for the replication role to the primary's file, unless it has them.
func (a Rules) WithOwnLines(text string) string {
	if hba.HasLines(text) {
		return text
	}
	if !a.Accounts.Shared() {
		return hba.Open + text
	}
	lines, _ := hba.Lines(a.Accounts.Addresses(), false, nil) // the daemon adds what the rules demand of TLS
	return hba.With(text, lines)
}

// hbaQuery leaves out solevip's own rules, which each server gets from its setup. It returns
// options that are passwords in a column of their own.
const hbaQuery = `SELECT type, concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask, auth_method,
	(SELECT string_agg(o, ' ') FROM unnest(options) AS o WHERE o !~* '^[a-z]*(passw|secret)')) AS rule,
	(SELECT string_agg(o, ' ') FROM unnest(options) AS o WHERE o ~* '^[a-z]*(passw|secret)') AS secret
	FROM pg_hba_file_rules WHERE user_name IS DISTINCT FROM '{` + role.Name + `}'`

// brokenRule stands for a line with an error. The server's message may quote a password.
const brokenRule = "a line with an error, with which the server doesn't start; see pg_hba_file_rules"

// Read returns the rules in the two files as settings. It leaves out a file that can't be read.
func (a Rules) Read(ctx context.Context, c pgsql.Querier, hbaPath, identPath string) (out []database.Setting, err error) {
	if text, err := a.Data.Owner().ReadFile(hbaPath); err == nil {
		rows, err := c.Rows(ctx, hbaQuery)
		if err != nil {
			return nil, err
		}
		set := database.Setting{Name: HBAName, File: string(text)}
		for _, r := range rows {
			if r["type"] == "" {
				r["rule"] = brokenRule
			}
			if set.Rules = append(set.Rules, r["rule"]); r["secret"] != "" {
				set.Secrets = append(set.Secrets, r["secret"])
			}
		}
		out = append(out, set)
	}
	if text, err := a.Data.Owner().ReadFile(identPath); err == nil { // the server has a view of it only since 15
		out = append(out, database.Setting{Name: IdentName, Rules: ruleLines(string(text)), File: string(text)})
	}
	return out, nil
}

// ruleLines returns the lines of a file without comments and without extra spaces.
func ruleLines(text string) (out []string) {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			out = append(out, strings.Join(words, " "))
		}
	}
	return out
}

var namesOtherFile = regexp.MustCompile(`^include(_if_exists|_dir)? |[ ,]@`)

// Obstacle says what an operator must do if the primary's file can't be adopted, or returns "".
func Obstacle(set database.Setting) string {
	if slices.Contains(set.Rules, brokenRule) {
		return "fix the file on the primary, and run db init again"
	}
	for _, line := range ruleLines(set.File) {
		if namesOtherFile.MatchString(line) {
			return "the primary's file includes other files; copy them all yourself, and reload the server"
		}
	}
	return ""
}

// backupOf returns the path for the old file. It ends in .conf, because in the data directory only
// such files survive a copy.
func backupOf(path string, at time.Time) string {
	return strings.TrimSuffix(path, ".conf") + ".before-solevip-" + at.UTC().Format("20060102-150405") + ".conf"
}

// Replace returns the text and the action of a step that replaces the files together, because one
// names maps of the other. The action puts the old files back if the server rejects the new ones,
// or if they lock solevip out.
func (a Rules) Replace(files []File) (text string, do func(context.Context, pgsql.Querier) error) {
	now := time.Now()
	var texts []string
	for _, f := range files {
		texts = append(texts, fmt.Sprintf("replace %s by the primary's, and keep the old file as %s", f.Path, filepath.Base(backupOf(f.Path, now))))
	}
	return strings.Join(texts, "; "), func(ctx context.Context, c pgsql.Querier) error {
		var old []File
		for _, f := range files {
			text, err := a.Data.Owner().ReadFile(f.Path)
			if err != nil {
				return err
			}
			if err := (File{backupOf(f.Path, now), string(text)}).write(a.Data.Owner(), f.Path); err != nil {
				return err
			}
			old = append(old, File{f.Path, string(text)})
		}
		err := a.load(ctx, c, files)
		if err == nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		return errors.Join(fmt.Errorf("the primary's access rules don't work here, so the old ones stay; --keep-settings skips this step: %w", err), a.load(ctx, c, old))
	}
}

// load writes the files, reloads the server, and proves that solevip can still log in.
func (a Rules) load(ctx context.Context, c pgsql.Querier, files []File) error {
	for _, f := range files {
		if err := f.write(a.Data.Owner(), f.Path); err != nil {
			return err
		}
	}
	bad, err := c.Row(ctx, "SELECT line_number FROM pg_hba_file_rules WHERE type IS NULL")
	if err != nil {
		return err
	}
	if bad != nil { // its message may quote a password
		return fmt.Errorf("the server refuses line %s of %s", bad["line_number"], HBAName)
	}
	if err := c.Reload(ctx); err != nil {
		return err
	}
	again, err := a.Server.Connect(ctx, "postgres")
	if err == nil {
		again.Drop()
	}
	return err
}
