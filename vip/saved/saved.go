// Package saved removes the guard's tables from a saved nftables ruleset.
//
// "nft list ruleset" lists those tables with the machine's own. nft loads a file whole or not at
// all, and may not touch the tables of a running daemon, so it refuses such a file. Without a
// daemon, it would load a guard with old permits. The package reads files, and changes none.
package saved

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// token matches what decides where a table ends. Strings and comments may contain braces.
var token = regexp.MustCompile(
	`(?m)^[ \t]*(table[ \t]+(?:inet|arp|ip6?)[ \t]+(?:listen_)?solevip_[\w.-]+[ \t]*\{)` +
		`|\binclude[ \t]+"([^"]+)"|"[^"]*"|#.*|[{}]`)

// guardMark matches a part of each table that solevip creates. A user's table may have a name like
// the guard's.
var guardMark = regexp.MustCompile(`guarded4|copysyn|listen_solevip_`)

// Ruleset says where the files of a ruleset are.
type Ruleset struct {
	Root fs.FS
	// IncludePath has the directories in which nft looks for a relative name, in its order.
	IncludePath []string
}

// RemoveGuard returns a ruleset without the guard's tables. An include statement is replaced by the
// text of its files if one of them has such a table. A ruleset without one is returned unchanged.
func (r Ruleset) RemoveGuard(text string) string { return r.removeGuard(text, nil) }

// removeGuard gets the files that are being included, so that a circle ends.
func (r Ruleset) removeGuard(text string, parents []string) string {
	if !strings.Contains(text, "solevip_") && !strings.Contains(text, "include") { // a block list can be huge
		return text
	}
	var out strings.Builder
	copied, depth, table := 0, 0, -1
	replace := func(from, to int, with string) {
		out.WriteString(text[copied:from] + with)
		copied = to
	}
	for _, at := range token.FindAllStringSubmatchIndex(text, -1) {
		from, to := at[0], at[1]
		switch isTable, isInclude := at[2] >= 0, at[4] >= 0; {
		case isTable && depth == 0:
			depth, table = 1, from
		case isTable, text[from:to] == "{":
			depth++
		case isInclude && depth == 0:
			if included, changed := r.include(text[at[4]:at[5]], parents); changed {
				replace(from, to, included)
			}
		case text[from:to] == "}":
			depth--
			if depth != 0 || table < 0 {
				continue
			}
			if body := text[table:to]; guardMark.MatchString(body) {
				replace(table, to, strings.Repeat("\n", strings.Count(body, "\n"))) // nft's errors name lines
			}
			table = -1
		}
	}
	return out.String() + text[copied:]
}

// include returns the text of an include statement's files without the guard, and whether they had
// one. If a file can't be read, the statement stays, and nft reports the cause.
func (r Ruleset) include(pattern string, parents []string) (text string, changed bool) {
	for _, name := range r.findFiles(pattern) {
		content, err := fs.ReadFile(r.Root, name)
		if err != nil || slices.Contains(parents, name) {
			return "", false
		}
		clean := r.removeGuard(string(content), append(slices.Clip(parents), name))
		text, changed = text+"\n"+clean+"\n", changed || clean != string(content)
	}
	return text, changed
}

// findFiles lists the files that a pattern includes. As in a shell, a wildcard skips hidden files.
func (r Ruleset) findFiles(pattern string) []string {
	dirs := r.IncludePath
	if path.IsAbs(pattern) || strings.HasPrefix(pattern, "./") { // a service starts in the root directory
		dirs = []string{"/"}
	}
	for _, dir := range dirs {
		names, _ := fs.Glob(r.Root, path.Join("/", dir, pattern)[1:]) // nft reports a bad pattern itself
		names = slices.DeleteFunc(names, func(name string) bool {
			info, err := fs.Stat(r.Root, name)
			return err == nil && info.IsDir() || path.Base(name)[0] == '.' && path.Base(pattern)[0] != '.'
		})
		if len(names) > 0 {
			return names
		}
	}
	return nil
}
