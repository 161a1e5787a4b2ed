package schema

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/config/internal/report"
)

// field is one key of the schema, as its tags describe it.
type field struct {
	parsedDef *yaml.Node // def, parsed; it is shared and must not be changed
	key       string
	kind      reflect.Type
	def       string // the default as YAML, or ""
	computed  string
	hint      string
	short     string // the key that a bare value stands for
	each      string // the same for the items of a list
	entry     string
	words     []string
	low, high string // the range, or ""
	required  bool
	file      bool // the text is the path of a file
	plain     bool // a text that may be written as a number
	verbatim  bool
	bare      bool
}

func parseDefault(f reflect.StructField) *yaml.Node {
	var n yaml.Node
	if err := yaml.Unmarshal([]byte(f.Tag.Get("default")), &n); err != nil {
		panic(fmt.Sprintf("config: default of %s: %v", f.Name, err))
	}
	if len(n.Content) == 0 {
		return nil
	}
	return n.Content[0]
}

// fieldCache holds the fields of each type, because a file may have thousands of mappings of one
// type.
var fieldCache sync.Map

// fieldsOf lists the keys of a struct, in the order of its fields.
func fieldsOf(t reflect.Type) []field {
	if fs, known := fieldCache.Load(t); known {
		return slices.Clone(fs.([]field))
	}
	var fs []field
	for i := range t.NumField() {
		f := t.Field(i)
		key := f.Tag.Get("mapstructure")
		if key == "-" {
			continue
		}
		low, high := limitsOf(f.Tag.Get("range"))
		fs = append(fs, field{
			key: key, kind: f.Type, low: low, high: high,
			def: f.Tag.Get("default"), parsedDef: parseDefault(f), computed: f.Tag.Get("computed"), hint: f.Tag.Get("hint"),
			short: f.Tag.Get("short"), each: f.Tag.Get("each"), entry: f.Tag.Get("entry"), words: strings.Fields(f.Tag.Get("oneof")),
			required: f.Tag.Get("required") != "", plain: f.Tag.Get("plain") != "",
			verbatim: f.Tag.Get("verbatim") != "", bare: f.Tag.Get("bare") != "",
			file: f.Tag.Get("file") != "" || strings.HasSuffix(key, "_file"),
		})
	}
	fieldCache.Store(t, slices.Clone(fs))
	return fs
}

// limitsOf splits a range tag. The lower limit may be negative.
func limitsOf(tag string) (low, high string) {
	sign := ""
	if strings.HasPrefix(tag, "-") {
		sign, tag = "-", tag[1:]
	}
	low, high, _ = strings.Cut(tag, "-")
	return sign + low, high
}

// nameKey is the key of an entry's first field, which receives the entry's name.
const nameKey = "name"

// keysOf lists the keys that a mapping may have. An entry's name is not one of them.
func keysOf(t reflect.Type, entry bool) []field {
	fs := fieldsOf(t)
	if entry {
		fs = fs[1:] // The first field holds the name.
	}
	return slices.DeleteFunc(fs, func(f field) bool { return f.bare })
}

func findField(fs []field, key string) (field, bool) {
	for _, f := range fs {
		if f.key == key {
			return f, true
		}
	}
	return field{}, false
}

func keyNames(fields []field) (names []string) {
	for _, f := range fields {
		names = append(names, f.key)
	}
	return names
}

// item returns the field for one item of a list, or for one value of a mapping.
func (f field) item() field {
	f.kind, f.def, f.computed, f.required, f.short, f.each = f.kind.Elem(), "", "", false, f.each, ""
	return f
}

var (
	durationType = reflect.TypeFor[time.Duration]()
	addrType     = reflect.TypeFor[netip.Addr]()
	prefixType   = reflect.TypeFor[netip.Prefix]()
)

// isScalar reports whether values of the type are written as one scalar.
func isScalar(t reflect.Type) bool {
	switch t {
	case durationType, addrType, prefixType:
		return true
	}
	switch t.Kind() {
	case reflect.Struct, reflect.Pointer, reflect.Slice, reflect.Map:
		return false
	}
	return true
}

// Key describes one key of the file, for the reference.
type Key struct {
	Path    string // such as pools.NAME.servers[].port
	Type    string
	Default string // "required", the default, how it is computed, or ""
}

// Keys lists every key that a file of type T may have, in the order of the fields.
func Keys[T any]() []Key { return keysUnder(reflect.TypeFor[T](), "", false) }

func keysUnder(t reflect.Type, path string, entry bool) []Key {
	var ks []Key
	for _, f := range keysOf(t, entry) {
		p := report.Join(path, f.key)
		k := Key{Path: p, Type: f.describe(), Default: f.def}
		switch {
		case f.required:
			k.Default = "required"
		case f.computed != "":
			k.Default = f.computed
		}
		ks = append(ks, k)
		inner, p := f.kind, p
		if f.entry != "" {
			p = report.Join(p, f.entry)
		}
		for inner.Kind() == reflect.Slice || inner.Kind() == reflect.Pointer {
			if inner.Kind() == reflect.Slice && f.entry == "" {
				p += "[]"
			}
			inner = inner.Elem()
		}
		if inner.Kind() == reflect.Struct && !isScalar(inner) {
			ks = append(ks, keysUnder(inner, p, f.entry != "")...)
		}
	}
	return ks
}

// describe names the field's type and limits for the reference.
func (f field) describe() string {
	switch {
	case f.kind == durationType:
		return "duration" + f.limits()
	case f.kind == addrType:
		return "IP address"
	case f.kind == prefixType:
		return "address/length"
	case len(f.words) > 0 && f.kind.Kind() != reflect.Slice:
		return strings.Join(f.words, ", ")
	}
	switch f.kind.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.String:
		if f.file {
			return "absolute path"
		}
		return "text"
	case reflect.Slice:
		if f.entry != "" {
			return "mapping by " + f.entry
		}
		return "list of " + f.item().describe()
	case reflect.Map:
		of := f.item()
		of.entry = ""
		d := "mapping by " + f.entry + " of " + of.describe()
		if f.short != "" {
			return of.describe() + ", or " + d
		}
		return d
	case reflect.Pointer, reflect.Struct:
		if f.short != "" {
			of := f.kind
			if of.Kind() == reflect.Pointer {
				of = of.Elem()
			}
			bare, _ := findField(fieldsOf(of), f.short)
			return bare.describe() + ", or mapping"
		}
		return "mapping"
	}
	return "number" + f.limits()
}

func (f field) limits() string {
	if f.low == "" {
		return ""
	}
	return " " + f.low + " to " + f.high
}
