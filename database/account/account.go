// Package account keeps what members need to log in at each other's servers: the password for
// replication, and the addresses from which each member connects. It knows no kind of server.
//
// The password is in a file beside the data, which only root reads. So no table, log or backup of the
// database has it. Members exchange it over their authenticated channel, and the newest one wins.
// Each server accepts the password in its own node's file. A member that is refused asks that node
// to admit it, so a new, restored or readdressed member needs no human.
package account

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/logincheck"
)

// Options say who the members are, and how they reach each other.
type Options struct {
	Self    string
	Members []dbstate.Peer // with this node
	TLS     TLS
	// Exchange sends a message to the driver of a member, and returns its answer. Where it is nil
	// the password stays in a table of the database, with which it reaches the others.
	Exchange func(ctx context.Context, node string, m Message) (Message, error)
	// Logins asks a member which certificate its server has. It uses the channel of Exchange.
	Logins func(ctx context.Context, node string) (logincheck.Facts, error)
	// VIPs are the further addresses that belong into a certificate for the server.
	VIPs []netip.Addr
}

// Secret is a password with its age.
type Secret struct {
	Password string `json:"password,omitempty"`
	Made     int64  `json:"made,omitempty"` // nanoseconds since 1970, and more than any that its maker knew
}

// A password goes into statements and files as it is.
var plain = regexp.MustCompile(`^[A-Za-z0-9-]{16,32}$`)

func (s Secret) replaces(other Secret) bool {
	return s.Made > other.Made && plain.MatchString(s.Password)
}

// record is the content of the file.
type record struct {
	Secret
	// Sources are the further addresses from which each member has connected, the newest last.
	Sources map[string][]netip.Addr `json:"sources,omitempty"`
	// Given identifies the login that this node's replica was given last.
	Given string `json:"given,omitempty"`
	// Verifies says that the file got its first password from a release that verifies servers.
	Verifies bool `json:"verifies,omitempty"`
}

// Store is the file of one server. The daemon and db init both use it, so nothing of it is cached.
type Store struct {
	o      Options
	path   string
	beside confine.Tree

	writing sync.Mutex

	mu      sync.Mutex
	asked   map[string]time.Time // when each member was last asked to admit this one
	finding finding
}

// Open returns the store of a data directory. The options may be nil.
func Open(o *Options, data string) *Store {
	owner := confine.To(data)
	s := &Store{path: owner.AccountFile(), beside: owner.Beside(), asked: map[string]time.Time{}}
	if o != nil {
		s.o = *o
	}
	return s
}

// Path is where the file is.
func (s *Store) Path() string { return s.path }

// Shared reports whether the members have a channel for the password.
func (s *Store) Shared() bool { return s.o.Exchange != nil }

// TLS is what connections to other members must have.
func (s *Store) TLS() TLS { return s.o.TLS }

// read takes a damaged file for an empty one: the other members have the password.
func (s *Store) read() (r record, err error) {
	text, err := s.beside.ReadFile(s.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, fmt.Errorf("read the replication password: %w", err)
	}
	if json.Unmarshal(text, &r) != nil || !r.replaces(Secret{}) {
		r.Secret = Secret{}
	}
	return r, nil
}

func (s *Store) update(change func(*record)) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	r, err := s.read()
	if err != nil {
		return err
	}
	before, _ := json.Marshal(r)
	isFirst := r.Password == ""
	change(&r)
	r.Verifies = r.Verifies || isFirst && r.Password != ""
	after, err := json.Marshal(r)
	if err != nil || slices.Equal(before, after) {
		return err
	}
	if err := s.beside.WriteFile(s.path, after); err != nil {
		return fmt.Errorf("save the replication password: %w", err)
	}
	return nil
}

// Secret is the newest that this node knows, or zero.
func (s *Store) Secret() Secret {
	r, _ := s.read()
	return r.Secret
}

// Inherited reports whether this node may have replicated under release 0.5.0, which verified no server.
func (s *Store) Inherited() bool {
	r, err := s.read()
	return err == nil && !r.Verifies
}

// Addresses are all from which members connect, in order and without zones.
func (s *Store) Addresses() (all []netip.Addr) {
	for _, m := range s.o.Members {
		all = append(all, s.AddressesOf(m)...)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// AddressesOf returns those of one member.
func (s *Store) AddressesOf(m dbstate.Peer) (all []netip.Addr) {
	r, _ := s.read()
	for _, at := range append([]netip.Addr{m.Address.Addr()}, r.Sources[m.Node]...) {
		if at.IsValid() {
			all = append(all, bare(at))
		}
	}
	return all
}

func bare(at netip.Addr) netip.Addr { return at.Unmap().WithZone("") }

// login identifies the password and the rules for TLS.
func (s *Store) login(r record) string { return fmt.Sprint(r.Made, s.o.TLS) }

// NoteGiven records that this node's replica gets a password, if that is the one in the file.
func (s *Store) NoteGiven(password string) error {
	if s.Secret().Password != password {
		return nil
	}
	return s.update(func(r *record) { r.Given = s.login(*r) })
}

// Outdated reports whether the replica was given another login than the present one.
func (s *Store) Outdated() bool {
	r, _ := s.read()
	return r.Password != "" && r.Given != s.login(r)
}
