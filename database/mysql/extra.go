package mysql

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/durable"
	"github.com/solevip/solevip/internal/text/private"
	"github.com/solevip/solevip/proc"
)

// extraWords is how much of the SQL db extra shows.
const extraWords = 150

// describe shows transactions that the writer lacks. All of them are saved beside the data.
func (s *Server) describe(ctx context.Context, c session, set string) *database.Extra {
	out := &database.Extra{Positions: set}
	path := s.extraFile(fmt.Sprintf("%08x.sql", crc32.ChecksumIEEE([]byte(set))))
	if _, err := os.Stat(path); err != nil {
		if err := s.saveExtra(ctx, c, set, path); err != nil {
			out.Detail = "the errant transactions can't be shown: " + err.Error()
			return out
		}
	}
	file, err := os.Open(path)
	if err != nil {
		out.Detail = "the errant transactions can't be shown: " + err.Error()
		return out
	}
	defer file.Close()
	text, tables := summary(file)
	if text == "" {
		out.Detail = "the errant transactions change no data, or are no longer in the binary log"
		return out
	}
	out.Rows, out.Detail = private.New(text), "saved in full in "+path
	if all, counted := parseSet(set); counted { // a set with tags isn't
		out.Detail = database.DescribeExtra(int(all.size()), tables) + "; " + out.Detail
	}
	return out
}

func (s *Server) extraFile(name string) string { return local.KeptPath(s.o.Data, name) }

// saveExtra decodes transactions with mysqlbinlog.
func (s *Server) saveExtra(ctx context.Context, c session, set, path string) error {
	program, err := exec.LookPath("mysqlbinlog")
	if err != nil {
		return errors.New("mysqlbinlog isn't installed")
	}
	logs, err1 := c.logsWith(ctx, set)
	owner, err2 := s.exchange().Runner()
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	return durable.WriteFileWith(path, nil, func(out *os.File) error {
		decode := func(files []string, as proc.User) error {
			if len(files) == 0 {
				return nil
			}
			args := append([]string{"--no-defaults", "--base64-output=decode-rows", "--verbose", "--include-gtids=" + set}, files...)
			return tool.Run(ctx, proc.Command{Path: program, Args: args, Env: proc.Env(), User: as, Stdout: out}, nil)
		}
		if err := cmp.Or(decode(s.savedTails(), proc.User{}), decode(logs, owner)); err != nil {
			return fmt.Errorf("mysqlbinlog: %w", err)
		}
		return nil
	})
}

// logsWith lists the newest binary logs, back to the one in which a set begins.
func (c session) logsWith(ctx context.Context, set string) (paths []string, err error) {
	base, err1 := c.value(ctx, "@@log_bin_basename")
	logs, err2 := c.Rows(ctx, "SHOW BINARY LOGS")
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	for _, log := range slices.Backward(logs) {
		paths = slices.Insert(paths, 0, filepath.Join(filepath.Dir(base), log["log_name"]))
		// The second event of a log lists the transactions of all earlier logs.
		earlier, err1 := c.Row(ctx, "SHOW BINLOG EVENTS IN ? LIMIT 1, 1", log["log_name"])
		later, err2 := c.lacking(ctx, set, earlier["info"])
		if err := cmp.Or(err1, err2); err != nil || later == set {
			return paths, err
		}
	}
	return paths, nil
}

// framing matches the lines of mysqlbinlog's output that change no data.
var framing = regexp.MustCompile(`^(#|/\*|SET |DELIMITER |BEGIN|COMMIT|ROLLBACK|use )`)

// credentials matches the rest of a statement from where a password's hash may follow.
var credentials = regexp.MustCompile(`IDENTIFIED .*`)

// tableMap matches the line with which mysqlbinlog names the table of the rows that follow.
var tableMap = regexp.MustCompile("^#\\d{6} +[\\d:]+ server id \\d+ +end_log_pos \\d+ [^\t]*\tTable_map: `([^`]+)`\\.`([^`]+)`")

// summary is the beginning of the statements and rows in mysqlbinlog's output, on one line, and their tables.
func summary(from io.Reader) (text string, tables []string) {
	var words []string
	for lines := bufio.NewScanner(from); lines.Scan(); {
		if name := tableMap.FindStringSubmatch(lines.Text()); name != nil {
			tables = append(tables, name[1]+"."+name[2])
		}
		if line, row := strings.CutPrefix(lines.Text(), "### "); row || !framing.MatchString(line) {
			words = append(words, strings.Fields(fmt.Sprintf("%.200s", credentials.ReplaceAllString(line, "...")))...)
		}
		if len(words) > extraWords {
			return strings.Join(words[:extraWords], " ") + " ...", tables
		}
	}
	return strings.Join(words, " "), tables
}
