//go:build linux

package examples_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/health"
	"github.com/solevip/solevip/test/kit/tier"
)

// The built-in health check, with a server that is a standby first, then promoted, then stopped.
func TestPostgreSQLHealthCheck(t *testing.T) {
	tier.Lab(t)
	p := newPostgres(t)
	type options = health.PostgreSQLOptions
	ask := func(o options, want string) {
		t.Helper()
		o.DSN = "dbname=postgres host=" + p.socket("a") + " user=" + p.user + " " + o.DSN
		check, err := health.NewPostgreSQL(o)
		if err == nil {
			err = check.Probe(t.Context())
		}
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cr3t")) {
			t.Errorf("%+v: got %v, want %q", o, err, want)
		}
	}
	on, off := true, false
	p.run(filepath.Join(p.dir, "start-a"))
	p.eventually("a", writable, "f")
	ask(options{}, "")
	ask(options{ReadOnly: &on}, "")
	ask(options{ReadOnly: &off}, "transaction_read_only is on")
	p.hook("a", "promote", time.Minute)
	p.eventually("a", writable, "t")
	ask(options{ReadOnly: &off}, "")
	ask(options{ReadOnly: &on}, "transaction_read_only is off")
	ask(options{Query: "SELECT 1 < 2;", Expect: "t"}, "")
	ask(options{Query: "SELECT 1, 2", Expect: "2"}, `returned "1", not "2"`)
	ask(options{Query: "SELECT 1 WHERE false"}, "no row")
	ask(options{Query: "SELECT 's3cr3t'", Expect: "1"}, "another value")
	ask(options{Query: "SELECT 's3cr3t'::text::int"}, "SQLSTATE 22P02")
	ask(options{Query: "SELEKT"}, "syntax error")
	ask(options{DSN: "user=s3cr3t password=s3cr3t"}, "does not exist")
	ask(options{DSN: "password='s3cr3t"}, "not a connection string")
	p.as("pg_ctl", "-D", p.data("a"), "stop", "-m", "immediate")
	ask(options{}, "failed to connect")
}
