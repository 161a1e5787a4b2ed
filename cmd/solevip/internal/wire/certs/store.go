package certs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/problem"
)

// Store loads a daemon's certificates, and remembers them so that the status can show their expiry.
type Store struct {
	env     *startup.Env
	watched []watchedCert
	loaded  map[string]*cert.TLS // by section
}

// NewStore returns a store that has loaded nothing.
func NewStore(env *startup.Env) *Store { return &Store{env: env, loaded: map[string]*cert.TLS{}} }

// watchedCert is a certificate whose expiry the status shows.
type watchedCert struct {
	section string
	expiry  func() cert.End
}

// Load reads this node's certificate of a section once, and adds it to the status.
func (s *Store) Load(section string, t config.TLS) (*cert.TLS, error) {
	if own := s.loaded[section]; own != nil {
		return own, nil
	}
	own, err := Load(section, s.Files(section, t))
	if err == nil {
		s.loaded[section] = own
		s.watched = append(s.watched, watchedCert{section, endOf(section, own)})
	}
	return own, err
}

// WatchEtcd adds etcd's client certificate to the status. The etcd client loads it by itself.
func (s *Store) WatchEtcd(t config.TLS) {
	s.watched = append(s.watched, watchedCert{Etcd, func() cert.End { return expiry(Etcd, t) }})
}

// Status describes the loaded certificates as they are now.
func (s *Store) Status() []api.Certificate {
	var out []api.Certificate
	for _, e := range s.watched {
		out = append(out, statusOf(e.section, e.expiry()))
	}
	return out
}

// Files returns this node's files of a section. If they are unusable after a rollback, or have
// another authority, it restores their saved contents in the run directory, and returns those copies.
func (s *Store) Files(section string, t config.TLS) config.TLS {
	t = t.For(s.env.Node)
	saved := s.env.RollbackTexts()
	if t.CA == "" || saved == nil {
		return t
	}
	unusable := usable(section, t)
	if unusable == nil && !authorityChanged(section, t, saved) {
		return t
	}
	was := t
	for suffix, path := range map[string]*string{"ca": &was.CA, "crt": &was.Cert, "key": &was.Key} {
		text, kept := saved.Files[*path]
		if !kept {
			continue
		}
		*path = filepath.Join(s.env.Paths.RunDir, "in-force."+section+"."+suffix)
		if err := os.WriteFile(*path, text, 0o600); err != nil {
			s.env.Log.Error("could not restore the previous certificate", "error", err)
			return t
		}
	}
	if unusable == nil {
		if usable(section, was) != nil {
			return t
		}
		unusable = errors.New("the reload with the changed " + t.CA + " has failed")
	}
	s.env.Degrade(problem.PartMissing, "the daemon keeps using the certificate files of "+section+" that it loaded earlier", unusable)
	return was
}

// authorityChanged reports whether a section's CA file differs from its saved content. That may be
// why the reload has failed. The ledger on etcd keeps working credentials by itself.
func authorityChanged(section string, t config.TLS, saved *config.Texts) bool {
	was, kept := saved.Files[t.CA]
	was, _ = input.DecodePEM(was) // a damaged one differs from any good one
	is, err := input.PEM(t.CA)
	return (section == Cluster || section == Ledger) && kept && err == nil && !bytes.Equal(is, was)
}

// usable returns an error if no connection can be made with a section's files.
func usable(section string, t config.TLS) error {
	if section == Etcd {
		return etcd.TLS{CA: t.CA, Cert: t.Cert, Key: t.Key}.Check()
	}
	_, err := Load(section, t)
	return err
}
