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
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/problem"
)

// Some errant transactions change no client's data, such as an old primary's last heartbeat or a
// backup's FLUSH. The replica follows anyway, and offers their GTIDs to the primary, which commits
// them as empty transactions. Otherwise the primary would request them after a switchover, when
// they may have been purged.

const (
	// offer is the user variable in which a replica's session on the primary holds those GTIDs. The
	// replication account is not allowed to commit them itself.
	offer     = "solevip_harmless"
	offerTime = 10 * time.Second
	// recompareEvery is how often a replica with errant transactions is compared again.
	recompareEvery = 5 * time.Second
	// searchTime is how long one comparison searches encrypted logs.
	searchTime = 20 * time.Second
)

// errantCheck compares a replica's GTIDs with its primary's, and remembers the result.
type errantCheck struct {
	db    connections
	files dataDir
	mu    sync.Mutex
	last  comparison

	paused     atomic.Pointer[search]
	searchTime time.Duration // replaces the constant in tests
}

func (e *errantCheck) result() comparison {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.last
}

// comparison is how a replica differed from its primary.
type comparison struct {
	copy, own string // the replica then: see [facts.own]
	errant    string // the transactions that the primary lacked
	unlogged  string // those of them that are in no binary log
	harmless  bool
}

// own are the GTIDs that this server has made itself. They don't change on a replica.
func (f facts) own() string { return partOf(f.set["gtid_executed"], f.set["server_uuid"]) }

// compare finds this server's errant transactions, and stores the result for the probe.
func (e *errantCheck) compare(ctx context.Context, c, there session, f facts) (comparison, error) {
	own, err1 := c.executed(ctx) // read before the primary's set, because both may grow
	theirs, err2 := there.logged(ctx)
	primary, err3 := there.value(ctx, "@@server_uuid")
	errant, err4 := c.lacking(ctx, own, theirs)
	unlogged, err5 := c.value(ctx, "GTID_SUBTRACT(?, GTID_SUBTRACT(?, @@global.gtid_purged))", errant, errant)
	if err := cmp.Or(err1, err2, err3, err4, err5); err != nil {
		return comparison{}, err
	}
	was := e.result()
	is := comparison{copy: f.copy, own: partOf(own, f.set["server_uuid"]), errant: errant, unlogged: strings.ReplaceAll(unlogged, "\n", ""), harmless: was.harmless}
	if errant != "" && (errant != was.errant || f.copy != was.copy) {
		// The primary would reuse GTIDs with its own UUID, and this server would skip them.
		harmless, err := e.harmless(ctx, c, is)
		if is.harmless = harmless && partOf(errant, primary) == ""; err != nil {
			return is, err
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.last = is
	return is, nil
}

// search is how far the logs were read for a set of errant transactions.
type search struct {
	copy, set string
	log       string // its path
	offset    int64
	found     uint64 // transactions of the set
	within    bool   // the last transaction is one of them
}

// harmless reports whether all transactions of a set are in the log, and change no client's data.
// If its time runs out, it fails, and the next call continues there.
func (e *errantCheck) harmless(ctx context.Context, c session, is comparison) (bool, error) {
	set, plain := parseSet(is.errant)
	if !plain || is.unlogged != "" {
		return false, nil
	}
	logs, err := c.logsWith(ctx, is.errant)
	if err != nil || len(logs) == 0 {
		return false, err
	}
	s := search{copy: is.copy, set: is.errant}
	if was := e.paused.Swap(nil); was != nil && was.copy == s.copy && was.set == s.set && slices.Contains(logs, was.log) {
		s, logs = *was, logs[slices.Index(logs, was.log):]
	}
	harmless, done, until := true, false, time.Now().Add(cmp.Or(e.searchTime, searchTime))
	for _, log := range logs {
		if log != s.log {
			s.log, s.offset = log, int64(len(logMagic))
		}
		err := e.files.readAnyLog(ctx, e.files.host.Watch, log, s.offset, until, func(next event) bool {
			if next.begins() {
				done = s.found == set.size()
				if s.within = next.kind == gtidEvent && set.has(next.uuid, next.number); s.within {
					s.found++
				}
			}
			s.offset += next.size
			harmless = !s.within || next.harmless
			return harmless && !done && ctx.Err() == nil
		})
		switch {
		case !harmless || done:
			return harmless, nil
		case ctx.Err() != nil || errors.Is(err, mysqlbase.ErrUnfinished):
			e.paused.Store(&s)
			return false, cmp.Or(err, ctx.Err())
		case err != nil:
			return false, err
		}
	}
	return s.found == set.size(), nil
}

// errantProblems reports a replica's errant transactions, and starts a comparison when one is due.
func (p *probe) errantProblems(f facts) (unsure string, problems []dbstate.Problem) {
	switch last := p.errant.result(); {
	case f.replica == nil && f.on("read_only") && last.copy == f.copy && last.own == f.own() && last.unlogged != "" && !last.harmless: // a former primary
		return "", []dbstate.Problem{{Code: problem.OnlyCopy, Warns: true, Remedy: dbstate.SaveOnlyCopy,
			Text: "the server has transactions that are neither on the primary nor in a binary log, as after loading a dump that sets gtid_purged: " + last.unlogged}}
	case !f.isReplica() || !f.byOurAccount():
	case last.copy == f.copy && last.errant != "" && !last.harmless:
		p.refresh(&p.comparing, "compare", recompareEvery, p.errant.recompare)
		return "", []dbstate.Problem{{
			Code:   problem.ErrantTransactions,
			Text:   "the replica has errant transactions: " + last.errant,
			Remedy: "save any that you need, then discard them with solevip db rebuild; to list them", Verb: "extra", Breaks: true,
		}}
	case last.copy != f.copy || last.own != f.own():
		p.refresh(&p.comparing, "compare", stuckAfter, p.errant.recompare)
		return "the replica has not been checked for errant transactions yet", nil
	case last.errant != "":
		p.refresh(&p.comparing, "compare", recompareEvery, p.errant.recompare)
	}
	return "", nil
}

// recompare compares a replica with its source, and offers the harmless GTIDs there. An offer only
// sets a variable of solevip's own session; the primary's AcceptOffers task does the writing.
func (e *errantCheck) recompare(ctx context.Context) error {
	return e.db.with(ctx, func(c session, f facts) error {
		brief, cancel := mysqlbase.Soon(ctx, recompareEvery)
		defer cancel()
		there, err := e.db.remote(brief, c, dbstate.Peer{Node: "the primary", Address: f.source()})
		if err != nil {
			return err
		}
		defer there.Close()
		for began := time.Now(); ; {
			is, err := e.compare(ctx, c, there, f)
			if err != nil || is.errant == "" || !is.harmless || time.Since(began) > offerTime {
				return err
			}
			if err := there.Exec(ctx, "SET @"+offer+" = ?", is.errant); err != nil {
				return err
			}
			if !sleep.For(ctx, stuckAfter) {
				return context.Cause(ctx)
			}
		}
	})
}

// errantWords is how much of the SQL db extra shows.
const errantWords = 150

// describeErrant summarizes errant transactions, and saves them in full beside the data directory.
func (d dataDir) describeErrant(ctx context.Context, c session, set string) *database.Errant {
	out := &database.Errant{Positions: set}
	logs, _ := c.logsWith(ctx, set)
	if slices.ContainsFunc(logs, func(path string) bool { return logfile.IsEncrypted(d.o.Data, path) }) {
		out.Detail = mysqlbase.EncryptedLog("mysqlbinlog", "--to-last-log --include-gtids="+set, filepath.Base(logs[0]))
		return out
	}
	path := d.keptPath(fmt.Sprintf("%08x.sql", crc32.ChecksumIEEE([]byte(set))))
	file, err := confine.To(d.o.Data).Beside().Open(path)
	if err != nil && !exists(path) {
		if err = d.saveErrant(ctx, c, set, path); err == nil {
			file, err = confine.To(d.o.Data).Beside().Open(path)
		}
	}
	if err != nil {
		out.Detail = "the errant transactions can't be shown: " + err.Error()
		return out
	}
	defer file.Close()
	text, tables := summary(file)
	if text == "" {
		out.Detail = "the binary log has no statements or rows of the errant transactions"
		return out
	}
	out.Rows, out.Detail = private.New(text), "saved in full in "+path
	if all, counted := parseSet(set); counted { // a set with tags can't be counted
		out.Detail = database.DescribeErrant(int(all.size()), tables) + "; " + out.Detail
	}
	return out
}

func (d dataDir) saveErrant(ctx context.Context, c session, set, path string) error {
	program, err := exec.LookPath("mysqlbinlog")
	if err != nil {
		return errors.New("mysqlbinlog isn't installed")
	}
	logs, err1 := c.logsWith(ctx, set)
	owner, err2 := d.exchange().Runner()
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	beside := confine.To(d.o.Data).Beside()
	return beside.WriteFileWith(path, nil, func(out *os.File) error {
		decode := func(files []string) error {
			if len(files) == 0 {
				return nil
			}
			args := append([]string{"--no-defaults", "--base64-output=decode-rows", "--verbose", "--include-gtids=" + set}, files...)
			command := proc.Command{Path: program, Args: args, Env: proc.Env(), User: owner, Stdout: out}
			if err := tool.Run(ctx, command, nil); err != nil {
				return fmt.Errorf("mysqlbinlog: %w", err)
			}
			return nil
		}
		for _, tail := range d.savedTails() { // the server's user may have written one
			lent, end, err := beside.Lend(tail)
			if err != nil {
				return err
			}
			err = decode([]string{lent})
			if end(); err != nil {
				return err
			}
		}
		return decode(logs)
	})
}

// logsWith lists the newest binary logs, back to the one in which a set begins.
func (c session) logsWith(ctx context.Context, set string) (paths []string, err error) {
	return c.logsBackTo(ctx, func(earlier string) (bool, error) {
		later, err := c.lacking(ctx, set, earlier)
		return later == set, err
	})
}

// logsBackTo lists the newest binary logs, until a function accepts the transactions before one.
func (c session) logsBackTo(ctx context.Context, far func(earlier string) (bool, error)) (paths []string, err error) {
	base, err1 := c.value(ctx, "@@log_bin_basename")
	logs, err2 := c.Rows(ctx, "SHOW BINARY LOGS")
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	for _, log := range slices.Backward(logs) {
		paths = slices.Insert(paths, 0, filepath.Join(filepath.Dir(base), log["log_name"]))
		// The second event of a log lists the transactions of all earlier logs.
		earlier, err1 := c.Row(ctx, "SHOW BINLOG EVENTS IN ? LIMIT 1, 1", log["log_name"])
		done, err2 := far(earlier["info"])
		if err := cmp.Or(err1, err2); err != nil || done {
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

// summary returns the first statements and rows in mysqlbinlog's output, and their tables.
func summary(from io.Reader) (text string, tables []string) {
	var words []string
	for lines := bufio.NewScanner(from); lines.Scan(); {
		if name := tableMap.FindStringSubmatch(lines.Text()); name != nil {
			tables = append(tables, name[1]+"."+name[2])
		}
		if line, row := strings.CutPrefix(lines.Text(), "### "); row || !framing.MatchString(line) {
			words = append(words, strings.Fields(fmt.Sprintf("%.200s", credentials.ReplaceAllString(line, "...")))...)
		}
		if len(words) > errantWords {
			return strings.Join(words[:errantWords], " ") + " ...", tables
		}
	}
	return strings.Join(words, " "), tables
}
