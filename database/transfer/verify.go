package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/verify"
)

// Progress receives how far a comparison has come.
type Progress = func(verify.Progress)

// verifyLine is a line of the answer to a request for a comparison. The last has a result or an error.
type verifyLine struct {
	Progress verify.Progress `json:"progress,omitzero"`
	Result   *verify.Result  `json:"result,omitempty"`
	Error    string          `json:"error,omitempty"`
}

// A line is sent every lineInterval, even without progress. So a longer silence means that the
// daemon hangs, while a comparison itself may take any time.
const lineInterval, silenceLimit = 500 * time.Millisecond, time.Minute

func (s *Service) serveVerify(w http.ResponseWriter, r *http.Request) {
	who, admitted := s.admitComparison(w, r, s.o.Verify != nil)
	var request verify.Request
	if !admitted || !readRequest(w, r, &request) {
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	var newest atomic.Pointer[verify.Progress]
	newest.Store(&verify.Progress{})
	last := make(chan verifyLine, 1)
	go func() {
		result, err := s.o.Verify(ctx, r.PathValue("group"), who, request, func(p verify.Progress) { newest.Store(&p) })
		if err != nil {
			last <- verifyLine{Error: err.Error()}
			return
		}
		last <- verifyLine{Progress: *newest.Load(), Result: &result}
	}()
	lines, tick := json.NewEncoder(w), time.NewTicker(lineInterval)
	defer tick.Stop()
	for {
		select {
		case line := <-last:
			_ = lines.Encode(line) // the peer notices an answer that breaks off
			return
		case <-tick.C:
			err := lines.Encode(verifyLine{Progress: *newest.Load()})
			if err != nil || http.NewResponseController(w).Flush() != nil {
				cancel()
			}
		}
	}
}

// Verify has a member compare its replica with the primary. The end of ctx ends the work there.
func (s *Service) Verify(
	ctx context.Context, node, group string, request verify.Request, progress Progress,
) (none verify.Result, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(silenceLimit, func() { cancel(fmt.Errorf("solevip on %s is not responding", node)) })
	defer silence.Stop()
	text, err := json.Marshal(request)
	if err != nil {
		return none, err
	}
	resp, err := s.post(ctx, node, "comparison", "/v1/verify/"+url.PathEscape(group), text)
	if err != nil {
		return none, err
	}
	defer resp.Body.Close()
	body := &lineLimit{body: resp.Body}
	for lines := json.NewDecoder(body); ; silence.Reset(silenceLimit) {
		var line verifyLine
		body.left = answerLimit
		switch err := lines.Decode(&line); {
		case (err != nil || line.Error != "") && ctx.Err() != nil: // the peer's error only follows from that
			return none, context.Cause(ctx)
		case err != nil:
			return none, fmt.Errorf("comparison from %s: the answer %s", node, describeUnreadable(err))
		case line.Error != "":
			return none, errors.New(line.Error)
		}
		if progress(line.Progress); line.Result != nil {
			return *line.Result, nil
		}
	}
}

// lineLimit bounds one line of a stream that has no limit as a whole.
type lineLimit struct {
	body io.Reader
	left int
}

func (l *lineLimit) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, &http.MaxBytesError{Limit: answerLimit}
	}
	n, err := l.body.Read(p)
	l.left -= n
	return n, err
}
