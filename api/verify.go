package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
)

// Verification is what a replica reports of the comparisons of its data with the primary's.
type Verification struct {
	// EqualAt is when the last comparison of everything began that found it equal, in RFC 3339.
	EqualAt string `json:"equal_at,omitempty"`
	// Differs says that a later one has proved a difference.
	Differs bool `json:"differs,omitempty"`
	// Running says that the daemon is comparing, and Percent how far it has come.
	Running bool `json:"running,omitempty"`
	Percent int  `json:"percent,omitempty"`
	// Failed is why the last comparison did not finish.
	Failed string `json:"failed,omitempty"`
}

// VerifyRequest asks for a comparison of every replica of a group with the primary.
type VerifyRequest struct {
	Group string `json:"group"`
	// Tables limits the comparison to tables whose SCHEMA.TABLE matches one of these patterns, in which
	// * stands for any text. A pattern without a dot names a schema.
	Tables []string `json:"tables,omitempty"`
}

// VerifyProgress is how far the comparison of one replica has come. The bytes are estimates.
type VerifyProgress struct {
	Node         string `json:"node"`
	Done         bool   `json:"done,omitempty"` // it has finished or failed
	Percent      int    `json:"percent"`
	Objects      int    `json:"objects"`
	TotalObjects int    `json:"total_objects"` // 0 until the objects are listed
	Bytes        int64  `json:"bytes"`
	TotalBytes   int64  `json:"total_bytes"`
}

// VerifyResult sums a comparison up.
type VerifyResult string

// The results. A difference outweighs an incomplete comparison.
const (
	VerifyEqual      VerifyResult = "equal"
	VerifyDifferent  VerifyResult = "different"
	VerifyIncomplete VerifyResult = "incomplete"
)

// VerifyAnswer holds keys of rows. It must not be logged or passed on.
type VerifyAnswer struct {
	Group    string       `json:"group"`
	Primary  string       `json:"primary"`
	Tables   []string     `json:"table_patterns,omitempty"` // those of the request
	Result   VerifyResult `json:"result"`
	Replicas []Comparison `json:"replicas"`
}

// Comparison is the result for one replica.
type Comparison struct {
	Node   string       `json:"node"`
	Result VerifyResult `json:"result"`
	Error  string       `json:"error,omitempty"` // why it was not compared
	// Physical says that the replica is a copy of the primary's files, so no rows were compared.
	Physical bool `json:"physical,omitempty"`
	// VersionsDiffer says that the servers have different versions, so only rows and names were
	// compared.
	VersionsDiffer bool `json:"versions_differ,omitempty"`

	Objects int   `json:"objects"` // including the tables
	Tables  int   `json:"tables"`
	Rows    int64 `json:"rows"`
	TookMS  int64 `json:"took_ms"`

	Differences []Difference `json:"differences"`
	Skipped     []Skipped    `json:"skipped"`
}

// Object names a table, a routine, an account or the like.
type Object struct {
	Kind   string `json:"kind"`
	Schema string `json:"schema,omitempty"`
	Name   string `json:"name"`
}

func (o Object) String() string {
	if o.Schema == "" {
		return o.Kind + " " + o.Name
	}
	return o.Kind + " " + o.Schema + "." + o.Name
}

// Difference is an object that is proved to differ.
type Difference struct {
	Object
	How string `json:"how"` // missing, extra, definition or rows
	// Local says that the object belongs to the machine. Its difference blocks no move.
	Local bool `json:"local,omitempty"`
	// OnPrimary and OnReplica are a detail of each definition, such as a collation's version.
	OnPrimary string `json:"on_primary,omitempty"`
	OnReplica string `json:"on_replica,omitempty"`
	// Ranges contain the rows that differ. A table without a key has none.
	Ranges []KeyRange `json:"ranges,omitempty"`
	// More says that the table's comparison was stopped early, so further rows may differ.
	More bool `json:"more,omitempty"`
}

// KeyRange is the rows from one key up to and including another.
type KeyRange struct {
	Key   string `json:"key"` // the names of the columns
	First string `json:"first"`
	Last  string `json:"last"`
}

// Skipped is an object that was not compared completely.
type Skipped struct {
	Object
	Why string `json:"why"` // locked, changing, not-stored, blocking or unreadable
}

// verifyLine is a line of the stream that answers a [VerifyRequest]. The last has an answer or an error.
type verifyLine struct {
	Progress []VerifyProgress `json:"progress,omitempty"`
	Answer   *VerifyAnswer    `json:"answer,omitempty"`
	Error    *Error           `json:"error,omitempty"`
}

func serveVerify(n Node) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		req, err := body[VerifyRequest](w, r)
		if err != nil {
			answer(w, nil, err)
			return
		}
		w.Header().Set("Content-Type", "application/x-ndjson")
		lines := json.NewEncoder(w)
		a, err := n.Verify(r.Context(), req, func(p []VerifyProgress) {
			// A write only fails if the client has left, and that ends the request's context.
			_ = errors.Join(lines.Encode(verifyLine{Progress: p}), http.NewResponseController(w).Flush())
		})
		if err != nil {
			_ = lines.Encode(verifyLine{Error: asError(err)})
			return
		}
		_ = lines.Encode(verifyLine{Answer: &a})
	}
}

// Verify implements [Requests].
func (c *Client) Verify(
	ctx context.Context, r VerifyRequest, progress func([]VerifyProgress),
) (none VerifyAnswer, _ error) {
	ctx, cancel := c.attended(ctx)
	defer cancel()
	resp, err := c.do(ctx, verifyRoute.method, verifyRoute.path, r)
	if err != nil {
		return none, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return none, &Error{What: "the running daemon is too old to compare data", Hint: "run: solevip reload"}
	}
	if err := refusal(resp); err != nil {
		return none, err
	}
	for lines := json.NewDecoder(resp.Body); ; {
		var line verifyLine
		err := lines.Decode(&line)
		switch line = shown(c, line); {
		case err != nil && ctx.Err() != nil:
			return none, context.Cause(ctx)
		case err != nil:
			return none, &Error{What: "the daemon exited or reloaded during the comparison", Hint: "try again"}
		case line.Error != nil:
			return none, line.Error
		case line.Answer != nil:
			return *line.Answer, nil
		}
		progress(line.Progress)
	}
}
