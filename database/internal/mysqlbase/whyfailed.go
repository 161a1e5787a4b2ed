package mysqlbase

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"time"

	"github.com/solevip/solevip/database/drift"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/internal/private"
)

var (
	errorLine = regexp.MustCompile(`\[ERROR\].*`)
	series    = regexp.MustCompile(`^\d+\.\d+`)
)

// explainStart calls start. To an error it adds where the server's log is, and the first error that
// the server logged meanwhile. log is the setting log_error, or "" if that is unknown.
func explainStart(o *Options, log string, start func() error) error {
	where := "the server's error log"
	if log == "stderr" {
		log = ""
	}
	if log != "" && !filepath.IsAbs(log) {
		log = filepath.Join(o.Data, log)
	}
	if log != "" {
		where = log
	} else if o.Control == "" {
		where += ", or journalctl -u " + o.Unit
	}
	file, errOpen := confine.To(o.Data).Open(log)
	if errOpen == nil {
		defer file.Close()
		_, errOpen = file.Seek(0, io.SeekEnd)
	}
	err := start()
	if err == nil {
		return nil
	}
	if errOpen == nil {
		text, _ := io.ReadAll(io.LimitReader(file, 1<<20))
		err = private.Attach(err, private.New(string(errorLine.Find(text))))
	}
	return fmt.Errorf("%w; see %s", err, where)
}

// CheckVersion refuses a base backup that a newer server has made.
func (h *Host) CheckVersion(ctx context.Context, sender string) error {
	return drift.CheckCopy(series.FindString(sender), h.series(ctx), true)
}

// NameVersions calls rebuild, which sets sender to the version of the server that made the copy. An
// error names both versions if this server would have had to upgrade the data.
func NameVersions(ctx context.Context, h *Host, sender *string, rebuild func() error) error {
	own := h.series(ctx)
	err := rebuild()
	if from := series.FindString(*sender); err != nil && drift.Older(from, own) {
		return fmt.Errorf("%w; the primary runs version %s and this server %s, which may be the cause", err, from, own)
	}
	return err
}

// series returns the server's major version, or "". If the server is down, it asks the unit's program.
func (h *Host) series(ctx context.Context) string {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	own, err := Once(ctx, h.Session, "SELECT @@version AS version")
	if err == nil || h.o.Control != "" {
		return series.FindString(own["version"])
	}
	return locate.ProgramSeries(h.Unit().Name)
}
