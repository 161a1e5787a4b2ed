package reload

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/solevip/solevip/config"
)

// checkOutput is the part of the output of "solevip check -o json" that a reload needs.
type checkOutput struct {
	ok       bool
	ledger   int           // the newest ledger version that the program knows; 0 means 1
	groups   []string      // the groups that may stay up
	mistakes config.Errors // at most maxLines
	more     int           // the number of further mistakes
	refusals []string      // every reason to refuse the file, as lines for the operator
	warnings config.Errors // about the node addresses that change
}

// readCheckOutput streams output of any length and keeps only a bounded part, because the daemon's
// memory is locked.
func readCheckOutput(from io.Reader) (v checkOutput, err error) {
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
		_, err = d.Token() // truncated output lacks the closing brace
	}
	return v, err
}

func (v *checkOutput) readMistakes(d *json.Decoder) error {
	if t, err := d.Token(); err != nil || t != json.Delim('[') {
		return err // null is an empty list
	}
	for d.More() {
		var p config.Problem
		if err := d.Decode(&p); err != nil {
			return err
		}
		if len(v.mistakes) < maxLines {
			v.mistakes = append(v.mistakes, p)
		} else {
			v.more++
		}
	}
	_, err := d.Token()
	return err
}

// skip discards the next JSON value.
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
