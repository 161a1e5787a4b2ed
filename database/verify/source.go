// Package verify compares a replica's data with its primary's, while both serve clients. It only
// reads. It knows no kind of server, and doesn't decide when to compare or what follows from a
// difference.
//
// The two servers are never read at the same position in the log. So one match proves that a piece
// is equal, while a mismatch proves nothing until it has passed the rule in confirm.go.
package verify

import (
	"cmp"
	"context"
)

// Source reads one server. Its methods may run side by side, also with any step of the keeper. They
// write nothing, lock no row, and give way to a session that waits for them. Their errors contain no
// row and no key. A request may come from another member, so no part of it is trusted as SQL.
type Source interface {
	// List returns the users' objects. It leaves out what solevip or the server's package keeps
	// different on each member.
	List(ctx context.Context) (Catalog, error)
	// Describe returns one description for each name, in the same order.
	Describe(ctx context.Context, names []Name) ([]Description, error)
	// Split divides a range of a table by its key.
	Split(ctx context.Context, request SplitRequest) (Split, error)
	// Sum returns the checksums of each piece, in the same order. It reads committed rows only.
	Sum(ctx context.Context, pieces []Piece) ([]Sums, error)
	// Locate returns the first and last key of a piece's rows. It is zero without rows or a key.
	Locate(ctx context.Context, piece Piece) (Range, error)
	// Mark returns the present end of the server's log.
	Mark(ctx context.Context) (Mark, error)
	// Await waits for about a second at most, and reports whether the server has applied the log up
	// to the position of a [Mark].
	Await(ctx context.Context, position string) (bool, error)
}

// Kind is a kind of object. Its values appear in the output of db verify.
type Kind string

// The kinds. A driver may have others.
const (
	KindSchema    Kind = "schema"
	KindTable     Kind = "table"
	KindView      Kind = "view"
	KindProcedure Kind = "procedure"
	KindFunction  Kind = "function"
	KindTrigger   Kind = "trigger"
	KindEvent     Kind = "event"
	KindAccount   Kind = "account"
	KindCollation Kind = "collation"
)

// Name identifies an object. An account has no schema, and its name is user@host.
type Name struct {
	Kind   Kind   `json:"kind"`
	Schema string `json:"schema,omitempty"`
	Name   string `json:"name"`
}

// Path is the name with its schema.
func (n Name) Path() string {
	if n.Schema == "" {
		return n.Name
	}
	return n.Schema + "." + n.Name
}

func (n Name) String() string { return string(n.Kind) + " " + n.Path() }

func (n Name) compare(o Name) int {
	return cmp.Or(cmp.Compare(n.Kind, o.Kind), cmp.Compare(n.Schema, o.Schema), cmp.Compare(n.Name, o.Name))
}

// Catalog is what a server has.
type Catalog struct {
	// Series is the server's version, such as "10.11.19". Two series may print the same definition
	// differently, so only [Description.Outline] is compared between them.
	Series string `json:"series"`
	// Physical says that a replica is a copy of the primary's files, so no table is listed.
	Physical bool     `json:"physical,omitempty"`
	Objects  []Object `json:"objects"`
}

// Object is an entry of a [Catalog].
type Object struct {
	Name Name `json:"name"`
	// Local says that the object belongs to the machine, as an account at localhost or the version of
	// a collation does. A difference is reported, but it loses no write and needs no rebuild.
	Local bool `json:"local,omitempty"`

	// The rest is for tables. Rows and Bytes are estimates.
	Rows  int64 `json:"rows,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
	// Fragile says that the table isn't transactional. A crash can damage it, and a read blocks writes.
	Fragile bool  `json:"fragile,omitempty"`
	Times   Times `json:"times,omitzero"`
}

// Times say when a table last changed, in Unix seconds of its server's clock. Zero is unknown.
type Times struct {
	Defined int64 `json:"defined,omitempty"` // it was created or altered
	Written int64 `json:"written,omitempty"`
}

// Skip says why something was not compared. Its values appear in the output of db verify.
type Skip string

// The reasons.
const (
	// Locked means that a session holds or wants an exclusive lock on the table, or that the table was
	// dropped or altered since it was described. Another attempt may succeed.
	Locked Skip = "locked"
	// Changing means that the rows change faster than they can be compared.
	Changing Skip = "changing"
	// NotStored means that the server doesn't keep the rows, as with MEMORY or FEDERATED tables.
	NotStored Skip = "not-stored"
	// Blocking means that a read would block writes for long: the table is large, fragile and keyless.
	Blocking Skip = "blocking"
	// Unreadable means that the server refuses to read the table for another reason.
	Unreadable Skip = "unreadable"
)

// Description is an object's definition. The zero value means that the server has no such object.
type Description struct {
	Exists bool `json:"exists,omitempty"`
	// Skip is [Locked] while a statement that creates, alters or drops the object has not been logged,
	// whether or not the object exists. With another reason the rest is valid, and no rows are compared.
	Skip Skip `json:"skip,omitempty"`
	// Definition is a hash of all that must be equal on a replica. Indexes are not part of it. Outline
	// is a hash of the part that is the same in every series, such as the names of the columns.
	Definition uint64 `json:"definition,omitempty"`
	Outline    uint64 `json:"outline,omitempty"`
	// Detail is shown beside a difference, such as a collation's version. It is no secret.
	Detail string `json:"detail,omitempty"`
	// Columns are those of a table whose values are compared.
	Columns []Column `json:"columns,omitempty"`
	Times   Times    `json:"times,omitzero"`
}

// Column is what a source must know to read a column. Only sources interpret it.
type Column struct {
	Name      string `json:"name"`
	Type      string `json:"type"`
	Nullable  bool   `json:"nullable,omitempty"`
	Collation string `json:"collation,omitempty"`
}

// Bound has a value for each column of a key, in the source's own encoding. Nil is a table's edge.
type Bound [][]byte

// Span is the rows of a table whose keys are above After, up to and including Through.
type Span struct {
	Table Name `json:"table"`
	// Key is the result of an earlier [Split]. It is nil if both bounds are.
	Key     []Column `json:"key,omitempty"`
	After   Bound    `json:"after,omitempty"`
	Through Bound    `json:"through,omitempty"`
}

// SplitRequest asks for up to Count bounds within a span, about Rows rows apart.
type SplitRequest struct {
	Span  Span  `json:"span"`
	Rows  int64 `json:"rows"`
	Count int   `json:"count"`
}

// Split has ascending bounds that are above a span's After, and below its Through. With fewer than
// were asked for, the rest of the span is small or can't be divided. A table without a key has no Key.
type Split struct {
	Key    []Column `json:"key,omitempty"`
	Bounds []Bound  `json:"bounds,omitempty"`
	Skip   Skip     `json:"skip,omitempty"`
}

// HashBits is the size of a row's hash.
const HashBits = 32

// Piece is rows to be summed. A row's hash covers its Columns, and is the same in every series.
type Piece struct {
	Span    Span     `json:"span"`
	Columns []Column `json:"columns"`
	// Bits sorts the rows into buckets by so many of their hash's lowest bits. With 0 all are in bucket 0.
	Bits int `json:"bits,omitempty"`
	// Only limits the piece to the rows whose lowest OnlyBits bits are listed, unless it is empty.
	Only     []uint32 `json:"only,omitempty"`
	OnlyBits int      `json:"only_bits,omitempty"`
}

// Sums are a piece's buckets that have rows, all from one snapshot.
type Sums struct {
	Buckets map[uint32]Sum `json:"buckets,omitempty"`
	Skip    Skip           `json:"skip,omitempty"`
}

// Sum is a number of rows, and the sum of their hashes modulo 2^64.
type Sum struct {
	Rows int64  `json:"rows"`
	Hash uint64 `json:"hash"`
}

// Range is keys for people. They are a part of the data, so only db verify's own output shows them.
type Range struct {
	Key   string `json:"key"` // the names of the columns
	First string `json:"first"`
	Last  string `json:"last"`
}

// Mark is the end of a primary's log.
type Mark struct {
	// Position includes every transaction that a read has seen before.
	Position string `json:"position"`
	// Heartbeat is the number in the heartbeat row, as clients see it. It is 0 on a read-only server.
	Heartbeat uint64 `json:"heartbeat,omitempty"`
}
