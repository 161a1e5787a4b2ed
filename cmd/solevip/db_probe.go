package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/dbprobe"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/signals"
	"github.com/solevip/solevip/internal/host/input"
)

const dbProbeUsage = `probe measures a failover as a client sees it. It writes numbered rows to a new table, and shows
each pause. After Ctrl-C or --duration, it checks that every acknowledged row exists, and drops the
table. It runs on any machine, against any MariaDB, MySQL or PostgreSQL, without a daemon or root.

  solevip db probe mysql://app@10.0.0.100/shop
  solevip db probe postgresql://app@db1:5000,db2:5000,db3:5000/shop \
    --duration 5m -o json

The password comes from --password-file, PGPASSWORD, ~/.pgpass, MYSQL_PWD or a prompt, and never from
the URL. PostgreSQL's URL takes libpq's common parameters; mysql:// and mariadb:// take ssl-mode,
ssl-ca, and enable-cleartext-plugin=1 for an account of PAM or LDAP.

A second connection, the waiting client, has no timeouts but those in the URL. It shows how long an
application hangs that is waiting for a reply when the primary's machine dies.

Exit codes: 0 no row is missing, 1 acknowledged rows are missing, 2 the probe could not start or
could not check the rows, 3 wrong usage.`

// The exit codes of db probe. Only a loss gives 1, so that scripts can rely on it.
const (
	exitRowsMissing exit = 1
	exitUnchecked   exit = 2
)

type probeFlags struct {
	dbprobe.Options
	duration, checkTimeout time.Duration
	passwordFile, output   string
}

func newDBProbe() *cobra.Command {
	c := &cobra.Command{Use: "probe URL", Short: "measure pauses and lost writes as a client", Long: dbProbeUsage}
	var f probeFlags
	flags := c.Flags()
	flags.DurationVar(&f.duration, "duration", 0, "how long to write (default: until Ctrl-C)")
	flags.DurationVar(&f.Interval, "interval", 50*time.Millisecond, "time between two writes")
	flags.DurationVar(&f.Timeout, "timeout", 2*time.Second, "how long to wait for an answer before reconnecting")
	flags.DurationVar(&f.checkTimeout, "check-timeout", 30*time.Second, "how long the final check waits for a primary")
	flags.StringVar(&f.passwordFile, "password-file", "", "file with the password")
	flags.StringP("password", "p", "", "") // an unknown -pSECRET would be repeated in the error
	flags.Lookup("password").Hidden = true
	cli.AddOutputFlag(c, &f.output)
	c.Args = func(c *cobra.Command, args []string) error {
		switch {
		case flags.Changed("password"):
			return cli.UsageError(dbprobe.ErrPasswordGiven)
		case len(args) > 1: // not quoted, because one may be a password
			return cli.UsageError(hint.With(errors.New(c.CommandPath()+" takes only one URL"), "put the URL in quotes"))
		case f.duration < 0 || f.Interval < 0:
			return cli.UsageError(errors.New("--duration and --interval can't be negative"))
		case f.Timeout <= 0 || f.checkTimeout <= 0:
			return cli.UsageError(errors.New("--timeout and --check-timeout must be above zero"))
		}
		return cli.Exactly("URL")(c, args)
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		target, err := f.target(args[0])
		if err != nil {
			return cli.UsageError(err)
		}
		report, err := f.run(c, target)
		if err == nil {
			err = f.print(c, report)
		}
		if err != nil {
			complain(c.ErrOrStderr(), err)
		}
		switch {
		case report.Lost():
			return exitRowsMissing
		case err != nil || !report.Checked:
			return exitUnchecked
		}
		return nil
	}
	return c
}

func (f probeFlags) target(url string) (*dbprobe.Target, error) {
	target, err := dbprobe.NewTarget(url)
	if err != nil || f.passwordFile == "" {
		return target, err
	}
	content, err := input.Read(f.passwordFile, 1<<20)
	if err == nil {
		content, err = input.Decode(content)
	}
	if err != nil {
		return nil, fmt.Errorf("--password-file: %w", err)
	}
	password := strings.TrimRight(string(content), "\r\n")
	if password == "" || strings.Contains(password, "\n") {
		return nil, fmt.Errorf("--password-file: %s must hold only the password, on one line", f.passwordFile)
	}
	target.SetPassword(password)
	return target, nil
}

// print falls back on standard error, because Ctrl-C also ends a tee or jq behind the probe.
func (f probeFlags) print(c *cobra.Command, report dbprobe.Report) (err error) {
	if f.output == "json" {
		err = cli.PrintJSON(c.OutOrStdout(), report)
	} else {
		_, err = fmt.Fprint(c.OutOrStdout(), "\n", report)
	}
	if err != nil {
		fmt.Fprint(c.ErrOrStderr(), "\n", report)
	}
	if errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

// run also checks the rows and drops the table when the terminal or the output's reader has gone.
func (f probeFlags) run(c *cobra.Command, target *dbprobe.Target) (dbprobe.Report, error) {
	signals.OutliveReaders()
	writing, stop := context.WithCancel(c.Context())
	defer stop()
	if f.Progress = (watchedWriter{c.OutOrStdout(), stop}); f.output == "json" {
		f.Progress = watchedWriter{c.ErrOrStderr(), stop}
	}
	p, err := f.start(c, target)
	if err != nil {
		return dbprobe.Report{}, err
	}
	if f.duration > 0 {
		defer time.AfterFunc(f.duration, stop).Stop()
	}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		var release context.CancelFunc
		writing, release = signal.NotifyContext(writing, syscall.SIGHUP)
		defer release()
	}
	ctx, giveUp := context.WithCancel(context.WithoutCancel(c.Context()))
	defer giveUp()
	defer context.AfterFunc(c.Context(), func() { awaitNextInterrupt(); giveUp() })()
	p.Write(ctx, writing)
	return p.Finish(ctx, f.checkTimeout), nil
}

// watchedWriter calls failed after an error.
type watchedWriter struct {
	io.Writer
	failed func()
}

func (w watchedWriter) Write(b []byte) (int, error) {
	n, err := w.Writer.Write(b)
	if err != nil {
		w.failed()
	}
	return n, err
}

// awaitNextInterrupt skips a repetition of the first signal, because timeout(1) sends it twice.
// The wait ends with the process.
func awaitNextInterrupt() {
	_, stop := signals.Context()
	time.Sleep(100 * time.Millisecond)
	stop()
	next, stop := signals.Context()
	defer stop()
	<-next.Done()
}

// start asks for a password only if a server wants one.
func (f probeFlags) start(c *cobra.Command, target *dbprobe.Target) (*dbprobe.Probe, error) {
	p, err := dbprobe.Start(c.Context(), target, f.Options)
	if !errors.Is(err, dbprobe.ErrLoginRejected) || target.HasPassword() {
		return p, err
	}
	if !cli.IsTerminal(c.InOrStdin()) {
		return nil, hint.With(err, "give the password by --password-file, PGPASSWORD, ~/.pgpass or MYSQL_PWD")
	}
	password, err := cli.AskSecret(c, true, "Password:")
	if err != nil {
		return nil, err
	}
	target.SetPassword(string(password))
	return dbprobe.Start(c.Context(), target, f.Options)
}
