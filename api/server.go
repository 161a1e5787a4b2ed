package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/solevip/solevip/internal/network/limit"
	"github.com/solevip/solevip/internal/problem"
)

// Error is a request's failure with what to do about it.
type Error struct {
	What string `json:"error"`
	Hint string `json:"hint,omitempty"`
	// Unconfirmed says that the request will be carried out if the operator confirms it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Overtaken says that another reload is replacing the daemon, which may have read an older file.
	Overtaken bool `json:"overtaken,omitempty"`
}

func (e *Error) Error() string { return e.What }

// Problem is the same in the form of the status. A refusal has no code of its own.
func (e *Error) Problem() Problem { return Problem{Code: problem.Other, What: e.What, Remedy: e.Hint} }

// maxBody bounds a request's body.
const maxBody = 64 << 10

// Handler serves a node's control socket.
func Handler(n Node) http.Handler {
	mux := http.NewServeMux()
	for pattern, serve := range handlers {
		mux.Handle(pattern, serve(n))
	}
	return mux
}

func serveStatus(n Node) http.HandlerFunc {
	return limit.Share(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s, err := n.Status(r.Context())
		answer(w, s, err)
	})).ServeHTTP
}

// serveWatch streams one Status per line until the client leaves.
func serveWatch(n Node) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		flush := http.NewResponseController(w)
		enc := json.NewEncoder(w)
		told := false
		err := n.Watch(r.Context(), func(s Status) error {
			told = true
			return errors.Join(enc.Encode(s), flush.Flush())
		})
		if !told && err != nil { // else the stream's end says it all
			answer(w, nil, err)
		}
	}
}

func serveReload(n Node) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		limit.Pin(r)
		c, err := n.Reload(r.Context())
		answer(w, c, err)
	}
}

// staleQuery in the URL of an export accepts the last record that the node saw.
const staleQuery = "stale"

func serveLedgerExport(n Node) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		b, err := n.LedgerExport(r.Context(), r.URL.Query().Has(staleQuery))
		answer(w, b, err)
	}
}

func serveLedgerGC(n Node) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		found, err := n.LedgerGC(r.Context())
		answer(w, found, err)
	}
}

func body[T any](w http.ResponseWriter, r *http.Request) (T, error) {
	var v T
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody))
	d.DisallowUnknownFields()
	if err := d.Decode(&v); err != nil {
		return v, &Error{What: fmt.Sprintf("malformed request: %v", err)}
	}
	limit.Pin(r) // closing the connection would cancel the order
	return v, checkTexts(v)
}

func answer(w http.ResponseWriter, v any, err error) {
	if err == nil {
		reply(w, http.StatusOK, v)
		return
	}
	reply(w, http.StatusConflict, asError(err))
}

func asError(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{What: err.Error()}
}

func reply(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	// The only failure left is a client that went away.
	_ = json.NewEncoder(w).Encode(v)
}
