// Package rehearsal has what the drivers share to rehearse a takeover: the pacing of its costly
// parts, a test of the files that a promotion replaces, and the routes to the clients. It knows no
// kind of server.
package rehearsal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// Rarely is the interval of a part whose result changes only with its basis, as far as is known.
	Rarely = 10 * time.Minute
	// SurveyTime is how long a part may go through tables or databases. It leaves the rest out.
	SurveyTime = 5 * time.Second
)

// Survey keeps the result of a costly part. The zero value is ready.
type Survey struct {
	basis string
	ended time.Time
	took  time.Duration
	retry time.Duration // doubles while the part keeps failing
	found []dbstate.Finding
}

// Get repeats the part when its basis has changed, such as the server's process, or after an interval.
// A part that has failed is repeated sooner at first. A slow one waits longer, which limits its share of the time.
func (s *Survey) Get(basis string, every time.Duration, part func() ([]dbstate.Finding, error)) ([]dbstate.Finding, error) {
	if every = max(every, 200*s.took); len(s.found) > 0 {
		every = min(every, max(s.retry, 50*s.took))
	}
	if began := time.Now(); basis != s.basis || began.Sub(s.ended) >= every {
		found, err := part()
		if err != nil {
			return nil, err
		}
		retry := 9 * time.Second
		if basis == s.basis && len(s.found) > 0 {
			retry = min(2*s.retry, Rarely)
		}
		*s = Survey{basis, time.Now(), time.Since(began), retry, found}
	}
	return s.found, nil
}

// Step is the finding for a step of the promotion that would fail.
func Step(text, remedy string) dbstate.Finding {
	return dbstate.Finding{Problem: dbstate.Problem{Code: problem.CannotConfigure, Text: text, Remedy: remedy}}
}

// Lacks is the finding for something that came with the data: see [dbstate.Finding.Needs].
func Lacks(code problem.Code, needs, text, remedy string) dbstate.Finding {
	return dbstate.Finding{Needs: needs, Problem: dbstate.Problem{Code: code, Text: text, Remedy: remedy}}
}

// Files opens files in a data directory for writing, as its owner, and writes nothing. The server must
// be able to write those in written. Those in replaced are only renamed or removed, whatever their mode.
func Files(data string, written []string, replaced ...string) []dbstate.Finding {
	owner := confine.To(data)
	err := owner.Do(func() error { return local.MayCreate(data) })
	for i, name := range append(written, replaced...) {
		file, refused := owner.OpenFile(filepath.Join(data, name), os.O_RDWR)
		if refused == nil {
			file.Close()
		} else if errors.Is(refused, syscall.EPERM) || i < len(written) && errors.Is(refused, syscall.EACCES) {
			err = refused
		}
	}
	if refused, is := errors.AsType[*fs.PathError](err); is {
		return []dbstate.Finding{Step("the server's user can't write "+refused.Path+": "+refused.Err.Error(),
			"correct its owner and mode, and remove an immutable flag with chattr -i")}
	}
	return nil
}
