package main

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

// comparingNode is a daemon with the group orders, whose comparison is a function.
type comparingNode struct {
	api.Node
	compare func(context.Context, api.VerifyRequest) (api.VerifyAnswer, error)
}

func (comparingNode) Status(context.Context) (api.Status, error) {
	return api.Status{Node: "db1", Groups: []api.Group{{Name: "orders"}}}, nil
}

func (n comparingNode) Verify(
	ctx context.Context, r api.VerifyRequest, progress func([]api.VerifyProgress),
) (api.VerifyAnswer, error) {
	progress([]api.VerifyProgress{{Node: "db2", Percent: 25, Objects: 1, TotalObjects: 4}})
	progress([]api.VerifyProgress{{Node: "db2", Percent: 50, Objects: 2, TotalObjects: 4}})
	return n.compare(ctx, r)
}

func answeringWith(a api.VerifyAnswer, err error) http.Handler {
	return api.Handler(comparingNode{compare: func(context.Context, api.VerifyRequest) (api.VerifyAnswer, error) {
		return a, err
	}})
}

// runVerify runs db verify against a control socket.
func runVerify(ctx context.Context, t *testing.T, h http.Handler, args ...string) (stdout, stderr string, code exit) {
	dir := t.TempDir()
	l, err := net.Listen("unix", api.Socket(dir))
	if err != nil {
		t.Fatal(err)
	}
	server := http.Server{Handler: h}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	var out, talk strings.Builder
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&talk)
	root.SetArgs(append([]string{"db", "verify", "orders", "--run-dir", dir}, args...))
	if err := root.ExecuteContext(ctx); err != nil && !errors.As(err, &code) {
		t.Fatal(err)
	}
	return out.String(), talk.String(), code
}

func resultOf(c api.Comparison) api.VerifyAnswer {
	c.Node = "db2"
	return api.VerifyAnswer{Group: "orders", Primary: "db1", Result: c.Result, Replicas: []api.Comparison{c}}
}

var (
	invoices     = api.Object{Kind: "table", Schema: "shop", Name: "invoices"}
	hostileRange = api.KeyRange{Key: "id", First: "\x1b[2J", Last: "a\n✓ b"}
	rowsDiffer   = resultOf(api.Comparison{
		Result: api.VerifyDifferent, Objects: 3, Tables: 1, Rows: 1_002_003, TookMS: 1540,
		Differences: []api.Difference{
			{Object: invoices, How: "rows", Ranges: []api.KeyRange{{Key: "id", First: "7", Last: "7"}, hostileRange}},
			{Object: api.Object{Kind: "account", Name: "app@%"}, How: "missing"},
		},
	})
)

func TestVerifyNamesWhatDiffers(t *testing.T) {
	stdout, stderr, code := runVerify(t.Context(), t, answeringWith(rowsDiffer, nil))
	const want = `✕ db2 differs from the primary db1
  table shop.invoices: rows differ
    id = 7
    id from \x1b[2J to a ✓ b
  account app@%: missing on db2
  compared 1 table with 1,002,003 rows, and 2 other objects, in 1.5s
next: decide which server is right, because the primary may be the damaged one;`
	if !strings.HasPrefix(stdout, want) || !strings.Contains(stdout, "on db2: solevip db rebuild orders") || code != 1 {
		t.Errorf("exit code %d, and:\n%s", code, stdout)
	}
	if !strings.HasPrefix(stderr, "comparing db2 25%") || strings.Count(stderr, "\n") != 1 {
		t.Errorf("a pipe got the progress %q", stderr)
	}
}

func TestVerifyKeepsKeysUnchangedInJSON(t *testing.T) {
	stdout, _, code := runVerify(t.Context(), t, answeringWith(rowsDiffer, nil), "-o", "json")
	var got api.VerifyAnswer
	if err := json.Unmarshal([]byte(stdout), &got); err != nil || code != 1 {
		t.Fatalf("exit code %d, %v:\n%s", code, err, stdout)
	}
	if ranges := got.Replicas[0].Differences[0].Ranges; !slices.Contains(ranges, hostileRange) {
		t.Errorf("got %q", ranges)
	}
}

func TestVerifyExitsWith1OnlyForADifference(t *testing.T) {
	ended := func(c api.Comparison) http.Handler { return answeringWith(resultOf(c), nil) }
	older := http.NewServeMux()
	older.Handle("/v1/status", answeringWith(rowsDiffer, nil))
	equal, incomplete := api.VerifyEqual, api.VerifyIncomplete
	collation := api.Difference{
		Object: api.Object{Kind: "collation", Name: "de"}, How: "definition", Local: true,
		OnPrimary: "2.36", OnReplica: "2.41",
	}
	for _, row := range []struct {
		daemon http.Handler
		code   exit
		says   string
	}{
		{ended(api.Comparison{Result: equal}), 0, "✓ db2 has the same data as the primary db1\n"},
		{ended(api.Comparison{Result: equal, Physical: true}), 0, "rows are not compared"},
		{ended(api.Comparison{Result: equal, VersionsDiffer: true}), 0, "only rows and names were compared"},
		{ended(api.Comparison{Result: api.VerifyDifferent, Differences: []api.Difference{collation}}), 1,
			"collation de: 2.36 on db1, but 2.41 on db2"},
		{ended(api.Comparison{Result: incomplete, Skipped: []api.Skipped{{Object: invoices, Why: "locked"}}}), 2,
			"skipped table shop.invoices: a session has locked it"},
		{ended(api.Comparison{Result: incomplete, Error: "the server is down"}), 2, "could not be compared"},
		{answeringWith(api.VerifyAnswer{}, &api.Error{What: "no primary", Hint: "wait"}), 2, "hint: wait"},
		{api.ReadOnly(answeringWith(rowsDiffer, nil)), 2, "only root may compare"},
		{older, 2, "too old"},
	} {
		stdout, stderr, code := runVerify(t.Context(), t, row.daemon)
		calledEqual := strings.Contains(stdout, "✓")
		if code != row.code || !strings.Contains(stdout+stderr, row.says) || calledEqual != (code == 0) {
			t.Errorf("want exit code %d and %q; got %d and:\n%s%s", row.code, row.says, code, stdout, stderr)
		}
	}
}

func TestInterruptingVerifyEndsTheDaemonsWork(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	tables := make(chan []string)
	node := comparingNode{compare: func(work context.Context, r api.VerifyRequest) (api.VerifyAnswer, error) {
		interrupt()
		<-work.Done()
		tables <- r.Tables
		return api.VerifyAnswer{}, work.Err()
	}}
	_, stderr, code := runVerify(ctx, t, api.Handler(node), "--table", "a,b.c", "--table", "d")
	got := <-tables
	if code != 2 || !strings.Contains(stderr, "interrupted") || !slices.Equal(got, []string{"a,b.c", "d"}) {
		t.Errorf("exit code %d for %q: %s", code, got, stderr)
	}
}
