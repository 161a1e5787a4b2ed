package reload

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/solevip/solevip/config"
)

// verdict is what a reload needs to know of the answer of solevip check -o json.
type verdict struct {
	ok       bool
	ledger   int           // the newest version of the ledger that the program knows; 0: it doesn't say, and knows the first
	groups   []string      // that the node may hold
	mistakes config.Errors // the first ones
	more     int           // mistakes beside them
	refusals []string      // all that speaks against the file, for an operator
	warnings config.Errors // about the node addresses that change
}

// readVerdict reads an answer of any length, and keeps little of it: a daemon's memory stays locked.
func readVerdict(from io.Reader) (v verdict, err error) {
	d := json.NewDecoder(from)
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return v, fmt.Errorf("the answer is no object: %v, %w", t, err)
	}
	for err == nil && d.More() {
		var key json.Token
		if key, err = d.Token(); err != nil {
			break
		}
		switch key {
		case "ok":
			err = d.Decode(&v.ok)
		case "ledger":
			err = d.Decode(&v.ledger)
		case "groups":
			err = d.Decode(&v.groups)
		case "address_warnings":
			err = d.Decode(&v.warnings)
		case "mistakes":
			err = v.readMistakes(d)
		default:
			err = skip(d)
		}
	}
	if err == nil {
		_, err = d.Token() // the end: what was cut off is no answer
	}
	return v, err
}

func (v *verdict) readMistakes(d *json.Decoder) error {
	if t, err := d.Token(); err != nil || t != json.Delim('[') {
		return err // null is an empty list
	}
	for d.More() {
		var p config.Problem
		if err := d.Decode(&p); err != nil {
			return err
		}
		if len(v.mistakes) < mostLines {
			v.mistakes = append(v.mistakes, p)
		} else {
			v.more++
		}
	}
	_, err := d.Token()
	return err
}

// skip passes over a value.
func skip(d *json.Decoder) error {
	for depth := 0; ; {
		t, err := d.Token()
		if err != nil {
			return err
		}
		switch t {
		case json.Delim('{'), json.Delim('['):
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		}
		if depth == 0 {
			return nil
		}
	}
}
