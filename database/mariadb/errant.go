package mariadb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/private"
)

const (
	errantLines  = 20   // of SQL that db extra shows
	errantEvents = 5000 // that are read of a log
)

// logged is the errant part of one log file.
type logged struct {
	file       string
	from, to   string // positions in it
	statements []string
	tables     []string
	count      int  // of transactions
	partial    bool // more may follow that were not read
	encrypted  bool
}

// describeErrant describes the transactions of this server's log that a log with the other state
// lacks. It saves them, with their row images, in a file beside the data, so that an operator can
// decide.
func (re *replication) describeErrant(ctx context.Context, c *session, which, theirs position) error {
	out := &database.Errant{Positions: which.String()}
	parts, err := c.errantParts(ctx, theirs)
	if err != nil {
		out.Detail = "the errant transactions can't be shown: " + err.Error()
		return out
	}
	var lines, tables []string
	count, partial := 0, false
	for _, p := range parts {
		lines, tables = append(lines, p.statements...), append(tables, p.tables...)
		count, partial = count+p.count, partial || p.partial
	}
	if len(lines) > errantLines {
		lines = append(lines[:errantLines], fmt.Sprintf("... and %d more", len(lines)-errantLines))
	}
	out.Rows, out.Detail = private.New(strings.Join(lines, "; ")), database.DescribeErrant(count, tables)
	if partial {
		out.Detail = "at least " + out.Detail
	}
	if slices.ContainsFunc(parts, func(p logged) bool { return p.encrypted }) {
		out.Detail += "; " + mysqlbase.EncryptedLog("mariadb-binlog", "--to-last-log --start-position="+parts[0].from, parts[0].file)
	} else if file, err := re.saveErrant(ctx, parts); err != nil {
		re.o.Log.Warn("could not save the errant transactions", "err", err)
	} else {
		out.Detail += "; saved in full in " + file
	}
	return out
}

// errantParts reads the newest log files, back to the first that no errant transaction precedes.
func (c *session) errantParts(ctx context.Context, theirs position) ([]logged, error) {
	files, err := c.Rows(ctx, "SHOW BINARY LOGS")
	if err != nil {
		return nil, err
	}
	base, err := c.Row(ctx, "SELECT @@log_bin_basename AS path")
	if err != nil {
		return nil, err
	}
	var out []logged
	for i := len(files) - 1; i >= 0; i-- {
		name := files[i]["log_name"]
		from, encrypted := c.firstErrant(ctx, filepath.Join(filepath.Dir(base["path"]), name), theirs)
		events, err := c.Rows(ctx, fmt.Sprintf("SHOW BINLOG EVENTS IN %s FROM %d LIMIT %d", mysqlbase.Quote(name), from, errantEvents))
		if err != nil {
			return nil, err
		}
		if part := errantOf(events, theirs); part.from != "" {
			if part.file, part.encrypted = name, encrypted; len(events) == errantEvents { // more may follow
				part.to, part.partial = files[i]["file_size"], true
			}
			out = append([]logged{part}, out...)
		}
		begins, err := c.Row(ctx, "SELECT BINLOG_GTID_POS(?, 4) AS at", name)
		if err != nil {
			return nil, err
		}
		if at, err := parsePosition(begins["at"]); err == nil && len(at.beyond(theirs)) == 0 {
			break
		}
	}
	if len(out) == 0 {
		return nil, errors.New("the binary logs with these transactions were purged")
	}
	return out, nil
}

// firstErrant returns the offset of a log's first errant transaction. If it finds none, it returns the
// log's beginning, and the server reads from there.
func (c *session) firstErrant(ctx context.Context, path string, theirs position) (offset int64, encrypted bool) {
	log, _ := logfile.Read(c.db.o.Data, path, func(_ logfile.Log, t logfile.Transaction) {
		if offset == 0 && !theirs.has(gtidOf(t)) {
			offset = t.Offset
		}
	})
	if log.Encrypted {
		_ = c.LogEvents(ctx, path, 4, func(e map[string]string) bool {
			if g, is := gtidIn(e); is && !theirs.has(g) {
				offset, _ = strconv.ParseInt(e["pos"], 10, 64)
			}
			return offset == 0
		})
	}
	return max(offset, 4), log.Encrypted
}

// errantOf finds the transactions that a log with the other state lacks. The server notes the
// statement before the rows that it changed, unless somebody switched that off.
func errantOf(events []map[string]string, theirs position) (out logged) {
	errant := false
	for _, e := range events {
		if g, is := gtidIn(e); is {
			if errant = !theirs.has(g); errant && out.from == "" {
				out.from = e["pos"]
			}
			if errant {
				out.count++
			}
		}
		if !errant {
			continue
		}
		out.to = e["end_log_pos"]
		if _, table, named := strings.Cut(e["info"], "("); named && e["event_type"] == "Table_map" {
			out.tables = append(out.tables, strings.TrimSuffix(table, ")"))
		}
		if text := strings.TrimSpace(e["info"]); (e["event_type"] == "Annotate_rows" || e["event_type"] == "Query") && text != "COMMIT" {
			out.statements = append(out.statements, text)
			if table := mysqlbase.TableOf(usedDatabase.ReplaceAllString(text, "")); table != "" && e["event_type"] == "Query" {
				out.tables = append(out.tables, table)
			}
		}
	}
	return out
}

// usedDatabase matches what the server puts before a statement in its list of events.
var usedDatabase = regexp.MustCompile("^use `[^`]*`; ")

// saveErrant writes errant transactions to a file as SQL, once.
func (re *replication) saveErrant(ctx context.Context, parts []logged) (string, error) {
	last := parts[len(parts)-1]
	path := fmt.Sprintf("%s-extra-%s-%s.sql", strings.TrimSuffix(re.o.Data, "/"), filepath.Base(last.file), last.to)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	program, err := exec.LookPath("mariadb-binlog")
	if err != nil {
		return "", errors.New("mariadb-binlog isn't installed")
	}
	row, err := mysqlbase.Once(ctx, re.host.Session, "SELECT @@log_bin_basename AS logs")
	if err != nil {
		return "", err
	}
	owner, err := re.data.exchange().Runner()
	if err != nil {
		return "", err
	}
	err = confine.To(re.o.Data).Beside().WriteFileWith(path, nil, func(out *os.File) error {
		for _, p := range parts {
			log := filepath.Join(filepath.Dir(row["logs"]), p.file)
			err := tool.Run(ctx, proc.Command{Path: program, Env: proc.Env(), User: owner, Stdout: out, Args: []string{"--no-defaults", "--base64-output=decode-rows", "--verbose",
				"--start-position=" + p.from, "--stop-position=" + p.to, log}}, nil)
			if err != nil {
				return fmt.Errorf("mariadb-binlog %s: %w", p.file, err)
			}
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	return path, nil
}
