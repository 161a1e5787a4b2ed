package clientauth

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// files are the rules in a server's files, which it may not have loaded.
type files struct {
	terms
	paths  []string // of all files that were found to contribute
	broken string   // why the server can't load them, or ""
}

const settingsQuery = `SELECT current_setting('hba_file') AS hba, current_setting('ident_file') AS ident,
	current_setting('ssl') AS ssl, current_setting('ssl_ca_file') AS authority,
	current_setting('ssl_min_protocol_version') AS least_tls`

// rulesQuery leaves out the options that may be secrets, and the error, which may quote them. The
// server has replaced each @file by its names.
const rulesQuery = `SELECT to_jsonb(r) ->> 'file_name' AS file, line_number AS line, type, address, netmask,
	auth_method AS method, to_json(database) AS databases, to_json(user_name) AS users,
	(SELECT substr(o, 5) FROM unnest(options) AS o WHERE o LIKE 'map=%') AS map,
	(SELECT o FROM unnest(options) AS o WHERE o LIKE 'clientcert=%') AS certificate
	FROM pg_hba_file_rules AS r WHERE type IS DISTINCT FROM 'local'`

const mapsQuery = "SELECT map_name, sys_name, pg_username FROM pg_ident_file_mappings WHERE error IS NULL"

func readFiles(ctx context.Context, c *pgsql.Pool, data datadir.Dir) (f files, _ error) {
	rows, err := c.Rows(ctx, settingsQuery)
	if err != nil {
		return f, err
	}
	set := rows[0]
	// The view would fail, and the server would log that.
	text, err := data.Owner().ReadFile(set["hba"])
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return files{broken: "the server can't read " + set["hba"]}, nil
	}
	if rows, err = c.Rows(ctx, rulesQuery); err != nil {
		return f, err
	}
	f.TLS, f.LeastTLS, f.paths = set["ssl"] == "on", set["least_tls"], []string{set["hba"]}
	lines := map[string][]string{set["hba"]: strings.Split(string(text), "\n")}
	var maps map[string][]mapping
	for _, row := range rows {
		path := cmp.Or(row["file"], set["hba"])
		place := "line " + row["line"] + " of " + filepath.Base(path)
		if row["type"] == "" {
			return files{broken: place + " has an error"}, nil
		}
		if lines[path] == nil {
			text, _ := data.Owner().ReadFile(path) // only for its quotes and @files
			lines[path], f.paths = strings.Split(string(text), "\n"), append(f.paths, path)
		}
		var line string
		if n, _ := strconv.Atoi(row["line"]); n >= 1 && n <= len(lines[path]) {
			line, _, _ = strings.Cut(lines[path][n-1], "#")
		}
		for _, list := range listFile.FindAllStringSubmatch(line, -1) {
			f.paths = append(f.paths, resolvePath(filepath.Dir(path), list[1]))
		}
		r := newRule(row, line, place)
		if r.Mapped && maps == nil {
			f.paths = append(f.paths, set["ident"])
			if maps, err = readMaps(ctx, c, data, set["ident"]); err != nil {
				return f, err
			}
		}
		if r.Certificate && f.Authorities == nil && set["authority"] != "" {
			path := resolvePath(string(data), set["authority"])
			f.Authorities, f.paths = readAuthorities(data, path), append(f.paths, path)
		}
		r.Map = maps[row["map"]]
		f.Rules = append(f.Rules, r)
	}
	return f, nil
}

var (
	listFile = regexp.MustCompile(`[\s,]@([^\s,]+)`)
	// field matches a field of a line: a list of words, which may be quoted.
	field = regexp.MustCompile(`(?:"[^"]*"|,\s*|[^\s"])+`)
)

func resolvePath(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// newRule converts a row of the view. That has lost the quotes, which only the line's text shows.
func newRule(row pgsql.Row, line, place string) rule {
	r := rule{Type: row["type"], Method: row["method"], place: place, address: row["address"], netmask: row["netmask"]}
	fields := append(field.FindAllString(line, 3), "", "", "")
	r.Databases, r.Users = markQuoted(row["databases"], fields[1]), markQuoted(row["users"], fields[2])
	r.Certificate = row["certificate"] != "" || r.Method == "cert"
	r.ChecksName = row["certificate"] == "clientcert=verify-full" ||
		slices.Contains([]string{"cert", "ident", "gss"}, r.Method) || row["map"] != ""
	r.Mapped = row["map"] != ""
	return r
}

func markQuoted(list, text string) (names []string) {
	_ = json.Unmarshal([]byte(list), &names) // the server wrote it
	for i, name := range names {
		before, after, isQuoted := strings.Cut(text, `"`+name+`"`)
		if isQuoted && !slices.Contains(pgsql.SplitList(before+after), name) {
			names[i] = `"` + name
		}
	}
	return names
}

// readMaps returns the maps of pg_ident.conf. The server has a view of them only since version 15.
func readMaps(ctx context.Context, c *pgsql.Pool, data datadir.Dir, path string) (map[string][]mapping, error) {
	maps := map[string][]mapping{}
	text, unread := data.Owner().ReadFile(path)
	if unread == nil && data.Major() >= 15 {
		rows, err := c.Rows(ctx, mapsQuery)
		for _, r := range rows {
			maps[r["map_name"]] = append(maps[r["map_name"]], mapping{r["sys_name"], r["pg_username"]})
		}
		return maps, err
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if words := field.FindAllString(line, 3); len(words) == 3 {
			unquote := func(i int) string { return strings.ReplaceAll(words[i], `"`, "") }
			maps[unquote(0)] = append(maps[unquote(0)], mapping{unquote(1), unquote(2)})
		}
	}
	return maps, nil
}

func readAuthorities(data datadir.Dir, path string) (sums []string) {
	text, _ := data.Owner().ReadFile(path) // the server can't use it either
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		identity := block.Bytes
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil { // a renewed authority keeps its key
			identity = cert.RawSubjectPublicKeyInfo
		}
		sums = append(sums, fmt.Sprintf("%08x", crc32.ChecksumIEEE(identity)))
	}
	return sums
}

// changedSince goes by the time of the last change of status, which no copy can set back.
func (f files) changedSince(loaded time.Time) bool {
	return slices.ContainsFunc(f.paths, func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix()).After(loaded)
	})
}
