// Package keycopy gives a replica the primary's certificate and keys, so that clients which verify
// the server can log in after a move. It copies only what a server, a package or solevip has
// generated, and package logincheck decides which files those are. It knows no transport, and
// reaches files only with the rights of the server's user. Its errors never contain a key.
package keycopy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Server is the database server on this node.
type Server interface {
	Logins(ctx context.Context) (logincheck.Facts, error)
	LoadKeys(ctx context.Context, l database.KeyLoad) error
}

// Copier copies the files of one primary to this node's server.
type Copier struct {
	Server  Server
	Primary string // the node's name
	// Facts and Bundle ask the primary. The keys are fetched only if the facts show a need.
	Facts  func(context.Context) (logincheck.Facts, error)
	Bundle func(context.Context) (Bundle, error)
}

const (
	answerWithin  = 15 * time.Second // for the answers of both servers, and for a reload
	reloadPause   = 250 * time.Millisecond
	restartWithin = 10 * time.Minute
)

// comparison is the state of both servers before a copy.
type comparison struct {
	own, primary logincheck.Facts
	logincheck.Copy
}

func (c Copier) compare(ctx context.Context) (found comparison, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	if found.primary, err = c.Facts(ctx); err != nil {
		return found, err
	}
	if found.own, err = c.Server.Logins(ctx); err != nil {
		return found, fmt.Errorf("read this server's certificate: %w", err)
	}
	found.Copy = logincheck.PlanCopy(found.own, found.primary, time.Now())
	return found, nil
}

// Run copies what the server lacks, and puts it into force. That restarts the server if its RSA key
// pair changes. It returns what it has copied.
func (c Copier) Run(ctx context.Context) (logincheck.Copy, error) { return c.run(ctx, true) }

func (c Copier) run(ctx context.Context, mayRestart bool) (logincheck.Copy, error) {
	found, err := c.compare(ctx)
	if err != nil || found.IsEmpty() {
		return logincheck.Copy{}, err
	}
	load, err := c.install(ctx, found)
	if err == nil {
		load.Restart = load.Restart && mayRestart
		err = c.load(ctx, load, found.primary)
	}
	if err != nil {
		return logincheck.Copy{}, fmt.Errorf("copy the %s of %s: %w", found.Copy, c.Primary, err)
	}
	return found.Copy, nil
}

// install checks all that the primary has sent before it replaces the first file.
func (c Copier) install(ctx context.Context, found comparison) (load database.KeyLoad, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	bundle, err := c.Bundle(ctx)
	if err != nil {
		return load, err
	}
	var sets []fileSet
	if found.Certificate {
		if err := bundle.checkCertificate(found.primary); err != nil {
			return load, err
		}
		load.Cert, load.Key = found.own.CopyPaths()
		sets = append(sets, bundle.certificateFiles(found.own, found.primary.Cert.Maker))
	}
	for _, i := range found.RSAKeys {
		pair, own := bundle.RSA[i], found.own.RSAKeys[i]
		if err := pair.checkRSA(found.primary.RSAKeys[i]); err != nil {
			return load, err
		}
		load.Restart = load.Restart || own.Served != found.primary.RSAKeys[i].Served
		files := pair.files(own.Public.Path, own.Private.Path)
		sets = append(sets, fileSet{dir: filepath.Dir(own.Private.Path), files: files})
	}
	for _, set := range sets {
		if err := set.install(string(found.own.Data)); err != nil {
			return load, err
		}
	}
	return load, nil
}

// load succeeds only when the server is seen to serve the new certificate. PostgreSQL reports a
// failed reload only in its log.
func (c Copier) load(ctx context.Context, load database.KeyLoad, primary logincheck.Facts) error {
	if load == (database.KeyLoad{}) {
		return nil
	}
	if err := c.Server.LoadKeys(ctx, load); err != nil || load.Cert == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	for {
		own, err := c.Server.Logins(ctx)
		if err == nil && !own.Serves(primary.Cert) {
			err = errors.New("the server has not loaded the new files; see its log")
		}
		if err == nil || !sleep.For(ctx, reloadPause) {
			return err
		}
	}
}

// Plan returns the step of db init, if one is needed. With replaced, a rebuild follows, whose start
// loads the RSA key pair. With certifies, earlier steps make a certificate if the server has none.
func (c Copier) Plan(ctx context.Context, replaced, certifies bool) ([]database.Step, error) {
	found, err := c.compare(ctx)
	if err != nil {
		return nil, err
	}
	if certifies {
		found.Copy = logincheck.PlanSetup(found.own, found.primary, time.Now())
	}
	if found.IsEmpty() {
		return nil, nil
	}
	restarts := len(found.RSAKeys) > 0 && !replaced
	step := database.Step{
		Text: fmt.Sprintf("copy the generated %s of %s, so that clients can verify this server alike; "+
			"the old files are kept", found.Copy, c.Primary),
		Do: func(ctx context.Context) error {
			_, err := c.run(ctx, restarts)
			return err
		},
	}
	if restarts {
		step.Text += "; then restart the server, for the RSA key pair: its clients are disconnected"
		step.Whole, step.Within = true, restartWithin
	}
	return []database.Step{step}, nil
}
