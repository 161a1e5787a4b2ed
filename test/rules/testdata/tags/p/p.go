// Package p has one untagged field for each way in which a value can reach package json.
package p

import (
	"encoding/json"
	"fmt"
)

type direct struct {
	Direct      int
	OnlyOptions int                  `json:",omitempty"`
	Tagged      map[string][]*nested `json:"tagged"`
	Skipped     unsent               `json:"-"`
	Own         own                  `json:"own"`
	Command     command              `json:"command"`
	Body        any                  `json:"body"`
	private     unsent
	Inner
}

type (
	Inner       struct{ Embedded int }
	nested      struct{ Nested int }
	unsent      struct{ Unsent int }
	own         struct{ Hidden int }
	command     interface{ apply() }
	implementer struct{ Implementer int }
	file[T any] struct{}
)

func (own) MarshalJSON() ([]byte, error) { return nil, nil }
func (implementer) apply()               {}
func (file[T]) load() (v T)              { json.Unmarshal(nil, &v); return v }

func save(v any) { json.Marshal(v) }

type sender struct{}

func (sender) send(_ string, v any) { save(v) }

func result() (any, error) { return struct{ Returned int }{}, nil }

func use(s interface{ send(string, any) }, callback func(any)) {
	json.Marshal(direct{Body: struct{ Field int }{}})
	json.NewDecoder(nil).Decode(&struct{ Anonymous int }{})
	save(struct{ Wrapped int }{})
	save(map[string]any{"key": struct{ InMap int }{}})
	s.send("", struct{ Method int }{})
	callback(struct{ Callback int }{})
	file[struct{ Generic int }]{}.load()
	v, _ := result()
	save(v)
	fmt.Println(unsent{})
}
