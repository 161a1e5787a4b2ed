// Package private carries text that may hold the contents of a database: rows, statements, and the
// messages of servers and programs that quote them. Only root may read such text.
//
// Printing, logging or encoding a [Text] shows a placeholder, so a status, the ledger or the log
// can't get it by mistake. The package doesn't check who asks: test/rules lists who may call Reveal.
package private

import (
	"errors"
	"fmt"
	"unicode/utf8"
	"unique"
)

const placeholder = "(withheld)"

// Text is such text. The zero value is empty, and equal texts are ==.
type Text struct {
	// A handle is a pointer. Package fmt prints only its address, even where a Text is in an
	// unexported field, whose methods fmt can't call.
	text unique.Handle[string]
}

// New makes a text private. A byte that isn't UTF-8 becomes an escape such as \xE4, because JSON
// would lose it.
func New(text string) Text {
	if text == "" {
		return Text{}
	}
	var valid []byte
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && size == 1 {
			valid = fmt.Appendf(valid, `\x%X`, text[0])
		} else {
			valid = append(valid, text[:size]...)
		}
		text = text[size:]
	}
	return Text{unique.Make(string(valid))}
}

// Reveal is the text itself, for an answer on the control socket.
func (t Text) Reveal() string {
	if t.IsZero() {
		return ""
	}
	return t.text.Value()
}

// IsZero reports whether the text is empty.
func (t Text) IsZero() bool { return t == Text{} }

// Equal reports whether two texts are the same.
func (t Text) Equal(other Text) bool { return t == other }

func (t Text) String() string {
	if t.IsZero() {
		return ""
	}
	return placeholder
}

// MarshalText hides the text from JSON and from package slog.
func (t Text) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

type quoting struct {
	error
	quote Text
}

func (q quoting) Unwrap() error { return q.error }

// Attach adds a text to an error. The error's message stays as it is.
func Attach(err error, quote Text) error {
	if err == nil || quote.IsZero() {
		return err
	}
	return quoting{err, quote}
}

// Of is the text that was attached to an error, or to one that it wraps.
func Of(err error) Text {
	q, _ := errors.AsType[quoting](err)
	return q.quote
}
