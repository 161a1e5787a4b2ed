// Package serverlog reads from PostgreSQL's log why a server has ended. A failing startup process
// reports that to no session. The package reads only files, and not the journal or syslog.
package serverlog

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/text/printable"
)

// maxRead limits what is read of the log's end, in bytes.
const maxRead = 1 << 20

// Mark is the end of a server's log at one moment.
type Mark struct {
	data datadir.Dir
	path string
	size int64
}

// MarkEnd finds the collector's file, or else the postmaster's standard error.
func MarkEnd(data datadir.Dir, postmaster int) Mark {
	m := Mark{data: data}
	m.path, _ = os.Readlink(fmt.Sprintf("/proc/%d/fd/2", postmaster))
	files, _ := data.Owner().ReadFile(data.Path("current_logfiles"))
	for line := range strings.Lines(string(files)) {
		if path, is := strings.CutPrefix(strings.TrimSpace(line), "stderr "); is && filepath.IsAbs(path) {
			m.path = path
		} else if is {
			m.path = data.Path(path)
		}
	}
	if info, err := os.Stat(m.path); err == nil {
		m.size = info.Size()
	}
	return m
}

var (
	fatal        = regexp.MustCompile(`\b(FATAL|PANIC): .*`)
	startupEnded = regexp.MustCompile(`startup process \(PID (\d+)\)`)
	// quoted knows the quotation marks of every lc_messages.
	quoted = regexp.MustCompile(`".*"|[\p{Pi}\p{Pf}„].*[\p{Pi}\p{Pf}]|["\p{Pi}\p{Pf}„].*`)
)

// Explain puts the server's last FATAL since the mark before an error, whose middle the ledger may
// cut. What the message quotes stays private, since it may be a command with a password.
func (m Mark) Explain(err error) error {
	message := findLastFatal(m.readRest())
	if message == "" {
		return fmt.Errorf("%w; see the PostgreSQL log", err)
	}
	return private.Attach(fmt.Errorf("the server logged %s; %w", hideQuoted(message), err), private.New(message))
}

// hideQuoted first drops the rest of a message that isn't UTF-8, because its marks are unknown.
func hideQuoted(message string) string {
	if end := strings.IndexRune(message, utf8.RuneError); end >= 0 {
		message = message[:end] + `"`
	}
	return printable.Line(quoted.ReplaceAllString(message, `"..."`))
}

func (m Mark) readRest() string {
	file, err := m.data.Owner().Open(m.path)
	if err != nil {
		return ""
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return ""
	}
	text, _ := io.ReadAll(io.NewSectionReader(file, max(m.size, info.Size()-maxRead), maxRead))
	return string(text)
}

// findLastFatal prefers the startup process's own message to those of the clients that were refused.
func findLastFatal(log string) (message string) {
	own := regexp.MustCompile("")
	if at := startupEnded.FindStringSubmatchIndex(log); at != nil {
		log, own = log[:at[0]], regexp.MustCompile(`\b`+log[at[2]:at[3]]+`\b`)
	}
	for _, line := range slices.Backward(strings.Split(log, "\n")) {
		found := fatal.FindString(line)
		if found = strings.Replace(found, ":  ", ": ", 1); found != "" && own.MatchString(line) {
			return found
		} else if message == "" {
			message = found
		}
	}
	return message
}
