// Package page shows a node's status to people, in a browser, and to load balancers.
//
// It owns one page, which answers in the order in which somebody who was just woken asks: is each group up and would
// it survive a failure, what needs a human, is there a quorum, can every member be fenced. No request changes anything, and all
// that it says comes from one [api.Status]. It listens nowhere: cmd serves it beside the metrics.
package page

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/network/limit"
	"github.com/solevip/solevip/internal/problem"
)

// Node is who is asked for a status; package daemon implements it.
type Node interface {
	Status(ctx context.Context) (api.Status, error)
}

var (
	//go:embed style.css
	style markup
	//go:embed follow.js
	script markup
)

// policy lets the page load nothing and send nothing: it has its own style and script, and may ask again where it came from.
var policy = fmt.Sprintf("default-src 'none'; style-src '%s'; script-src '%s'; connect-src 'self'; img-src data:; "+
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'", hash(string(style)), hash(string(script)))

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}

// Handler answers for a node:
//
//	/                the page
//	/v1/status       what `solevip status -o json` prints
//	/holder/{group}  for load balancers: 200 where the group is up, 503 elsewhere
func Handler(name string, n Node) http.Handler {
	now := &latest{name: name, node: n}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		html, err := now.page()
		w.Header().Set("Content-Security-Policy", policy)
		w.Header().Set("Referrer-Policy", "no-referrer")
		respond(w, "text/html", codeOf(err), html)
	})
	mux.Handle("GET /v1/status", limit.Share(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s, err := now.status()
		var v any = s
		if err != nil {
			v = api.Error{What: err.Error()}
		}
		b, broken := json.MarshalIndent(v, "", "  ")
		if broken != nil {
			panic(broken) // plain values
		}
		respond(w, "application/json", codeOf(err), append(b, '\n'))
	})))
	holder := func(w http.ResponseWriter, r *http.Request) {
		s, err := now.status()
		code, text := codeOf(err), fmt.Sprint(err)
		if err == nil {
			code, text = holds(s, r.PathValue("group"))
		}
		respond(w, "text/plain", code, []byte(text+"\n"))
	}
	mux.HandleFunc("GET /holder/{group}", holder)
	mux.HandleFunc("OPTIONS /holder/{group}", holder) // what HAProxy asks with, unless told otherwise
	return mux
}

func codeOf(err error) int {
	if err != nil {
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}

// holds says whether traffic for a group belongs here.
func holds(s api.Status, group string) (int, string) {
	i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == group })
	switch {
	case i < 0:
		return http.StatusNotFound, fmt.Sprintf("no group is called %q", group)
	case s.Groups[i].ReasonCode == problem.ReasonServiceDown:
		return http.StatusServiceUnavailable, fmt.Sprintf("%s holds %s, but not all of its services run", s.Node, group)
	case s.Groups[i].Role != "holder" || !s.Groups[i].Up:
		return http.StatusServiceUnavailable, fmt.Sprintf("%s does not hold %s", s.Node, group)
	case s.Groups[i].Verdict.State == api.StateDown:
		return http.StatusServiceUnavailable, fmt.Sprintf("%s holds %s, but the group is down", s.Node, group)
	}
	return http.StatusOK, fmt.Sprintf("%s holds %s", s.Node, group)
}

func respond(w http.ResponseWriter, kind string, code int, body []byte) {
	h := w.Header()
	h.Set("Content-Type", kind+"; charset=utf-8")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(code)
	_, _ = w.Write(body) // the only failure is a client that went away
}
