package reload

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/solevip/solevip/config"
)

// A node's access is the part of its configuration by which it reaches its ledger: the addresses of
// etcd or of shared arbiters, and the credentials. A holder in failsafe mode may reload if that
// gives it a working access. A rollback must then keep it, because the previous one leads nowhere.

// provenAccess is a configuration whose access has reached the ledger, with its files' contents.
type provenAccess struct {
	Text  string       `json:"Text"`
	Texts config.Texts `json:"Texts"`
}

// Next is the configuration that a reload would put into force.
type Next struct {
	// Conf is the configuration in force, with the next one's access.
	Conf config.Config
	// Changed says that this access, or the content of one of its files, is new.
	Changed bool

	proof provenAccess
}

// ReadNext reads the operator's file for its access. is is the configuration in force.
func (s *Source) ReadNext(is config.Config) (Next, error) {
	text, err := config.Read(s.file)
	if err != nil {
		return Next{}, err
	}
	n := Next{proof: provenAccess{Text: string(text)}}
	next, err := config.Parse(s.file, text, config.Options{Node: s.node, Files: config.WarnFiles, Read: &n.proof.Texts})
	if err != nil {
		return Next{}, err
	}
	n.Conf = withAccess(is, next)
	n.Changed = !reflect.DeepEqual(n.Conf.Ledger, is.Ledger) || n.Conf.Cluster.TLS != is.Cluster.TLS ||
		slices.ContainsFunc(accessFiles(next, s.node), func(path string) bool {
			return !bytes.Equal(n.proof.Texts.Files[path], s.texts.Files[path])
		})
	return n, nil
}

// KeepAccess makes a rollback of the coming reload use the next configuration's access.
func (s *Source) KeepAccess(n Next) error { return s.saveAccess(&n.proof) }

// forgetAccess undoes [Source.KeepAccess] after a reload that has not taken place.
func (s *Source) forgetAccess() error {
	if s.RolledBack() {
		return s.saveAccess(s.previousAccess)
	}
	return s.saveAccess(nil)
}

func (s *Source) saveAccess(a *provenAccess) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.access == a {
		return nil
	}
	s.access, s.saved = a, false
	return s.save()
}

// restoreAccess gives the configuration of a rollback the access that was proven before the reload.
func (s *Source) restoreAccess(conf config.Config) config.Config {
	a := s.previousAccess
	if a == nil {
		return conf
	}
	o := config.Options{Node: s.node, Files: config.WarnFiles, Kept: &a.Texts}
	proven, err := config.Parse(s.file, []byte(a.Text), o)
	if err != nil {
		return conf
	}
	s.access = a
	for _, path := range accessFiles(proven, s.node) {
		for _, texts := range []*config.Texts{s.previousTexts, &s.texts} {
			if content, read := a.Texts.Files[path]; read && texts.Files != nil {
				texts.Files[path] = content
			}
		}
	}
	return withAccess(conf, proven)
}

// withAccess returns a configuration with another one's access to the same kind of ledger.
func withAccess(conf, from config.Config) config.Config {
	if conf.Ledger.Backend != from.Ledger.Backend {
		return conf
	}
	conf.Ledger.Etcd, conf.Ledger.Arbiters, conf.Ledger.TLS = from.Ledger.Etcd, from.Ledger.Arbiters, from.Ledger.TLS
	conf.Cluster.TLS = from.Cluster.TLS
	return conf
}

// accessFiles lists the paths of a node's credentials. Some may be empty.
func accessFiles(conf config.Config, node string) (paths []string) {
	sections := []config.TLS{conf.Cluster.TLS, conf.Ledger.TLS}
	if e := conf.Ledger.Etcd; e != nil {
		sections, paths = append(sections, e.TLS), append(paths, e.PasswordFile)
	}
	for _, t := range sections {
		t = t.For(node)
		paths = append(paths, t.CA, t.Cert, t.Key)
	}
	return paths
}
