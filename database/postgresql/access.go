package postgresql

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
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/hba"
)

// The names of the settings that are files of access rules, wherever those files are.
const (
	hbaName   = "pg_hba.conf"
	identName = "pg_ident.conf"
)

// ownRules is pg_hba.conf with solevip's lines as they should be.
type ownRules struct {
	ruleFile
	changed bool
	opens   bool   // the change admits the account from everywhere, which only "db init" may do
	lockout string // why members can't meet them
}

// rulesQuestion names the file of each rule where the server does: since 16 one may include others.
const rulesQuestion = `SELECT line_number AS line, coalesce(to_jsonb(r)->>'file_name', current_setting('hba_file')) = current_setting('hba_file') AS main, type, address,
	netmask, auth_method, array_to_string(database, E'\n') AS databases, array_to_string(user_name, E'\n') AS users, array_to_string(options, E'\n') AS options
	FROM pg_hba_file_rules AS r; SELECT current_setting('hba_file') AS path, current_setting('ssl') AS ssl`

// ownRules plans the lines. With keepOpen those of an earlier release stay: others may rely on them.
func (s *Server) ownRules(ctx context.Context, c *session, keepOpen bool) (ownRules, error) {
	all, err := c.All(ctx, rulesQuestion)
	if err != nil {
		return ownRules{}, err
	}
	path := all[1][0]["path"]
	text, err := s.data().Owner().ReadFile(path)
	now := string(text)
	tabled, unread := c.tabled(ctx)
	if errors.Is(unread, database.ErrNotSetUp) {
		unread = nil
	}
	earlier := keepOpen && tabled != "" && !hba.HasMembers(now)
	edited := slices.ContainsFunc(all[0], func(r map[string]string) bool { return slices.Contains(strings.Split(r["users"], "\n"), account) })
	switch err := cmp.Or(err, unread); {
	case err != nil || earlier && edited || hba.IsOpen(now) && (keepOpen || !s.accounts.Shared()):
		return ownRules{}, err
	case earlier || !s.accounts.Shared(): // no member could name its further addresses
		return ownRules{ruleFile: ruleFile{path, hba.Open + now}, changed: true, opens: true}, nil
	}
	var operators []hba.Rule
	for _, r := range all[0] {
		line, _ := strconv.Atoi(r["line"])
		if r["type"] == "" {
			return ownRules{}, fmt.Errorf("the server refuses line %d of %s; see pg_hba_file_rules", line, hbaName)
		}
		if r["main"] != "t" || !hba.IsOwn(now, line) {
			operators = append(operators, hba.Rule{Line: line, Type: r["type"], Address: r["address"], Netmask: r["netmask"], Method: r["auth_method"],
				Databases: strings.Split(r["databases"], "\n"), Users: strings.Split(r["users"], "\n"), Options: strings.Split(r["options"], "\n")})
		}
	}
	lines, asks := hba.Lines(s.accounts.Addresses(), all[1][0]["ssl"] == "on" || s.accounts.TLS().Required(), operators)
	own := ownRules{ruleFile: ruleFile{path, hba.With(now, lines)}}
	if own.changed = own.text != now; asks != 0 && s.accounts.TLS().Cert == "" {
		own.lockout = fmt.Sprintf("members can't connect: line %d of %s asks for a client certificate", asks, hbaName)
	}
	return own, nil
}

func (c *session) writeRules(ctx context.Context, f ruleFile) error {
	if err := f.write(c.s.data().Owner(), f.path); err != nil {
		return err
	}
	return c.Reload(ctx)
}

// withOwnRules gives the writer's file lines for the account, unless it has them.
func (s *Server) withOwnRules(text string) string {
	if hba.HasLines(text) {
		return text
	}
	if !s.accounts.Shared() {
		return hba.Open + text
	}
	lines, _ := hba.Lines(s.accounts.Addresses(), false, nil) // the daemon adds what the rules demand of TLS
	return hba.With(text, lines)
}

// hbaQuestion leaves out solevip's own rules, which each server gets from its setup. It keeps the
// options that are passwords apart.
const hbaQuestion = `SELECT type, concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask, auth_method,
	(SELECT string_agg(o, ' ') FROM unnest(options) AS o WHERE o !~* '^[a-z]*(passw|secret)')) AS rule,
	(SELECT string_agg(o, ' ') FROM unnest(options) AS o WHERE o ~* '^[a-z]*(passw|secret)') AS secret
	FROM pg_hba_file_rules WHERE user_name IS DISTINCT FROM '{` + account + `}'`

// brokenRule stands for a line with an error. The server's message may quote a password.
const brokenRule = "a line with an error, with which the server doesn't start; see pg_hba_file_rules"

// accessRules are the rules that the two files have now. A file that can't be read is left out.
func (c *session) accessRules(ctx context.Context, hbaPath, identPath string) (out []database.Setting, err error) {
	if text, err := c.s.data().Owner().ReadFile(hbaPath); err == nil {
		rows, err := c.Rows(ctx, hbaQuestion)
		if err != nil {
			return nil, err
		}
		set := database.Setting{Name: hbaName, File: string(text)}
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
	if text, err := c.s.data().Owner().ReadFile(identPath); err == nil { // the server has a view of it only since 15
		out = append(out, database.Setting{Name: identName, Rules: ruleLines(string(text)), File: string(text)})
	}
	return out, nil
}

// ruleLines are the lines of a file without comments and without spare spaces.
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

func rulesObstacle(set database.Setting) string {
	if slices.Contains(set.Rules, brokenRule) {
		return "mend the writer's file, and run db init again"
	}
	for _, line := range ruleLines(set.File) {
		if namesOtherFile.MatchString(line) {
			return "the writer's file includes other files; copy them all yourself, and reload the server"
		}
	}
	return ""
}

// ruleFile is a file of access rules, and a text for it.
type ruleFile struct{ path, text string }

// write gives the file the mode of another.
func (f ruleFile) write(as local.User, like string) error {
	return as.Replace(f.path, []byte(f.text), like)
}

// backupOf ends in .conf: in the data directory only such files outlast a copy.
func backupOf(path string, at time.Time) string {
	return strings.TrimSuffix(path, ".conf") + ".before-solevip-" + at.UTC().Format("20060102-150405") + ".conf"
}

// replaceRules is the step that replaces the files together, since one names maps of the other. It
// puts the old ones back if the server refuses the new ones, or if they lock solevip out.
func (s *Server) replaceRules(files []ruleFile) database.Step {
	now := time.Now()
	var texts []string
	for _, f := range files {
		texts = append(texts, fmt.Sprintf("replace %s by the writer's, and keep the old file as %s", f.path, filepath.Base(backupOf(f.path, now))))
	}
	return database.Step{Text: strings.Join(texts, "; "), Do: s.with(func(c *session, ctx context.Context) error {
		var old []ruleFile
		for _, f := range files {
			text, err := s.data().Owner().ReadFile(f.path)
			if err != nil {
				return err
			}
			if err := (ruleFile{backupOf(f.path, now), string(text)}).write(s.data().Owner(), f.path); err != nil {
				return err
			}
			old = append(old, ruleFile{f.path, string(text)})
		}
		err := c.loadRules(ctx, files)
		if err == nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		return errors.Join(fmt.Errorf("the writer's access rules don't work here, so the old ones stay; --keep-settings skips this step: %w", err), c.loadRules(ctx, old))
	})}
}

// loadRules writes the files, has the server read them, and proves that solevip can still log in.
func (c *session) loadRules(ctx context.Context, files []ruleFile) error {
	for _, f := range files {
		if err := f.write(c.s.data().Owner(), f.path); err != nil {
			return err
		}
	}
	bad, err := c.Row(ctx, "SELECT line_number FROM pg_hba_file_rules WHERE type IS NULL")
	if err != nil {
		return err
	}
	if bad != nil { // its message may quote a password
		return fmt.Errorf("the server refuses line %s of %s", bad["line_number"], hbaName)
	}
	if err := c.Reload(ctx); err != nil {
		return err
	}
	again, err := c.s.connect(ctx, "postgres")
	if err == nil {
		again.Drop()
	}
	return err
}
