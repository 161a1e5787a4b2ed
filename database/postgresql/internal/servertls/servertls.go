// Package servertls turns TLS on in a running server whose ssl is off. It makes a certificate where
// none works, and changes no existing file of the operator's. It does not decide when that happens.
package servertls

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/peertls"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/servercert"
)

// files name a certificate and its key as the settings do.
type files struct{ cert, key string }

var (
	// With the default names no setting overrides what an operator writes into postgresql.conf later.
	defaultFiles = files{"server.crt", "server.key"}
	ownFiles     = files{servercert.CertName, servercert.KeyName}
)

// Server is the server on this node.
type Server struct {
	Data datadir.Dir
	// Generate returns a new certificate and its key.
	Generate func() (servercert.Pair, error)
	// Alter runs ALTER SYSTEM statements, and reloads the server.
	Alter func(ctx context.Context, statements ...string) error
	// Handshake fails unless the server completes a TLS handshake.
	Handshake func(context.Context) error
}

// settingsQuery also returns what ALTER SYSTEM has written, for an undo.
const settingsQuery = `SELECT current_setting('ssl_cert_file') AS cert, current_setting('ssl_key_file') AS key;
SELECT lower(name) AS name, setting FROM pg_file_settings
	WHERE sourcefile LIKE '%/` + datadir.SettingsFile + `' ORDER BY seqno`

// undoTime limits the undo, which runs even after the caller has given up.
const undoTime = 10 * time.Second

// Enable turns TLS on, with the configured certificate if that works. If it fails, the settings are
// as before: a server doesn't start with TLS settings that it can't load.
func (s Server) Enable(ctx context.Context, c pgsql.Querier) error {
	all, err := c.All(ctx, settingsQuery)
	if err != nil {
		return err
	}
	configured, before := files{all[0][0]["cert"], all[0][0]["key"]}, map[string]string{}
	for _, r := range all[1] {
		before[r["name"]] = r["setting"]
	}
	if configured == defaultFiles && s.lacks(configured.cert) && s.lacks(configured.key) {
		if err := s.create(configured); err != nil {
			return err
		}
	}
	if s.usable(configured) && s.try(ctx, map[string]string{"ssl": "on"}, before) == nil {
		return nil
	}
	if !s.usable(ownFiles) {
		if err := s.create(ownFiles); err != nil {
			return err
		}
	}
	change := map[string]string{"ssl": "on", "ssl_cert_file": ownFiles.cert, "ssl_key_file": ownFiles.key}
	return s.try(ctx, change, before)
}

func (s Server) read(path string) ([]byte, error) {
	if !filepath.IsAbs(path) {
		path = s.Data.Path(path)
	}
	return s.Data.Owner().ReadFile(path)
}

func (s Server) lacks(path string) bool {
	_, err := s.read(path)
	return errors.Is(err, fs.ErrNotExist)
}

// usable refuses a key with a passphrase, which the next start would ask for. It also refuses a
// certificate without channel binding, because libpq's clients could no longer log in by SCRAM.
func (s Server) usable(f files) bool {
	cert, err1 := s.read(f.cert)
	key, err2 := s.read(f.key)
	pair, err3 := tls.X509KeyPair(cert, key)
	return errors.Join(err1, err2, err3) == nil && peertls.Bindable(pair.Leaf)
}

func (s Server) create(f files) error {
	pair, err := s.Generate()
	if err == nil {
		err = errors.Join(s.Data.Write(f.key, string(pair.Key)), s.Data.Write(f.cert, string(pair.Cert)))
	}
	if err != nil {
		return fmt.Errorf("create the server's certificate: %w", err)
	}
	return nil
}

// try changes settings, and restores those from before unless the server then serves TLS.
func (s Server) try(ctx context.Context, change, before map[string]string) error {
	var do, undo []string
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(change))) { // ssl is set last, and reset first
		do = append(do, "ALTER SYSTEM SET "+name+" = "+pgsql.Quote(change[name]))
		statement := "ALTER SYSTEM RESET " + name
		if value, was := before[name]; was {
			statement = "ALTER SYSTEM SET " + name + " = " + pgsql.Quote(value)
		}
		undo = slices.Insert(undo, 0, statement)
	}
	err := s.Alter(ctx, do...)
	if err == nil {
		if err = s.Handshake(ctx); err == nil {
			return nil
		}
		err = fmt.Errorf("the server doesn't load its TLS settings: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTime)
	defer cancel()
	return errors.Join(err, s.Alter(ctx, undo...))
}
