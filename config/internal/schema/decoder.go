package schema

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/config/internal/report"
)

// decoder walks the YAML and the schema together. It marks where each value is, reports wrong
// shapes, fills in defaults, and builds the tree that viper unmarshals.
//
// In that tree, entries are lists and scalars are typed values. Viper alone would lower-case the
// keys of mappings, read a bare 100 as 100 ns, and drop an unknown key whose value is empty.
type decoder struct {
	rep   *report.Report
	hints Hints
}

// silent returns a decoder whose positions and problems are discarded.
func (d *decoder) silent() *decoder { return &decoder{new(report.Report), d.hints} }

// value reads one value. If the value is wrong, it reports that and returns false.
func (d *decoder) value(n *yaml.Node, f field, path string) (any, bool) {
	if !d.rep.Has(path) {
		d.rep.Mark(path, positionOf(n))
	}
	switch {
	case n.Kind == yaml.AliasNode:
		d.rep.ErrorAt(positionOf(n), path, "an alias (*) is not supported", "write the value out")
		return nil, false
	case f.verbatim && isScalar(f.kind) && n.Kind == yaml.ScalarNode:
		return d.verbatim(n, path)
	case n.Tag == "!!null":
		d.rep.Error(path, "has no value", cmp.Or(f.hint, "give it one, or remove the key"))
		return nil, false
	case isScalar(f.kind):
		return d.scalar(n, f, path)
	case f.short != "" && n.Kind == yaml.ScalarNode:
		return d.short(n, f, path)
	}
	switch f.kind.Kind() {
	case reflect.Pointer:
		f.kind = f.kind.Elem()
		return d.value(n, f, path)
	case reflect.Struct:
		return d.mapping(n, f, path)
	case reflect.Map:
		return d.table(n, f, path)
	}
	if f.entry != "" {
		return d.entries(n, f, path)
	}
	return d.list(n, f, path)
}

// expect returns whether a YAML node is of the wanted kind, and reports an error if it is not.
func (d *decoder) expect(kind yaml.Kind, n *yaml.Node, f field, path string) bool {
	if n.Kind == kind {
		return true
	}
	hint := cmp.Or(f.hint, "see "+d.hints.Reference)
	d.rep.Error(path, "is "+kindOf(n)+", but "+kindOf(&yaml.Node{Kind: kind})+" is wanted", hint)
	return false
}

// short reads a bare value as a mapping with one key.
func (d *decoder) short(n *yaml.Node, f field, path string) (any, bool) {
	if f.kind.Kind() == reflect.Map {
		v, ok := d.value(n, f.item(), path)
		if !ok {
			return nil, false
		}
		m := reflect.MakeMap(f.kind)
		m.SetMapIndex(reflect.ValueOf(f.short), reflect.ValueOf(v).Convert(f.kind.Elem()))
		return m.Interface(), true
	}
	if f.kind.Kind() == reflect.Pointer {
		f.kind = f.kind.Elem()
	}
	if target, _ := findField(fieldsOf(f.kind), f.short); target.bare {
		v, ok := d.value(n, target, path)
		return map[string]any{f.short: v}, ok
	}
	key := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: f.short, Line: n.Line, Column: n.Column}
	long := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Content: []*yaml.Node{key, n}, Line: n.Line, Column: n.Column}
	return d.mapping(long, f, path)
}

// mapping reads a mapping with fixed keys.
func (d *decoder) mapping(n *yaml.Node, f field, path string) (any, bool) {
	if !d.expect(yaml.MappingNode, n, f, path) {
		return nil, false
	}
	tree := map[string]any{}
	d.fill(tree, n, keysOf(f.kind, false), path)
	return tree, true
}

// fill reads the keys of a mapping into a tree, and gives the missing ones their defaults.
func (d *decoder) fill(tree map[string]any, n *yaml.Node, fields []field, path string) {
	given := map[string]bool{}
	for _, p := range d.pairs(n, path) {
		f, ok := findField(fields, p.name)
		if !ok {
			what, hint := d.hints.UnknownKey(p.name, keyNames(fields))
			d.rep.ErrorAt(positionOf(p.key), p.path, what, hint)
			continue
		}
		given[f.key] = true
		if v, ok := d.value(p.value, f, p.path); ok {
			tree[f.key] = v
		}
	}
	for _, f := range fields {
		p := report.Join(path, f.key)
		switch {
		case given[f.key]:
		case f.required:
			d.rep.Error(p, "is missing", f.hint)
		}
		if _, ok := tree[f.key]; !ok {
			d.setDefault(tree, f, p)
		}
	}
}

// setDefault sets the default of a key whose value is missing or wrong.
func (d *decoder) setDefault(tree map[string]any, f field, path string) {
	quiet := d.silent()
	switch {
	case f.kind.Kind() == reflect.Struct && !isScalar(f.kind) && f.short == "":
		inner := map[string]any{}
		quiet.fill(inner, &yaml.Node{Kind: yaml.MappingNode}, fieldsOf(f.kind), path)
		tree[f.key] = inner
	case f.def != "":
		v, ok := quiet.value(f.parsedDef, f, path)
		if !ok {
			panic(fmt.Sprintf("config: default of %s: %v", path, quiet.rep.Entries(report.Error)))
		}
		tree[f.key] = v
	}
}

// entries reads a mapping from names to mappings as a list, so that the names keep their case.
func (d *decoder) entries(n *yaml.Node, f field, path string) (any, bool) {
	if !d.expect(yaml.MappingNode, n, f, path) {
		return nil, false
	}
	list := []any{}
	for _, p := range d.pairs(n, path) {
		d.rep.Mark(p.path, positionOf(p.key))
		of := f.item()
		of.entry = ""
		tree := map[string]any{nameKey: p.name}
		list = append(list, tree)
		if p.value.Kind == yaml.MappingNode {
			d.fill(tree, p.value, keysOf(of.kind, true), p.path)
			continue
		}
		d.value(p.value, of, p.path) // This call only reports the mistake.
		d.silent().fill(tree, &yaml.Node{Kind: yaml.MappingNode}, keysOf(of.kind, true), p.path)
	}
	return list, true
}

// table reads a mapping from names to plain values.
func (d *decoder) table(n *yaml.Node, f field, path string) (any, bool) {
	if !d.expect(yaml.MappingNode, n, f, path) {
		return nil, false
	}
	of := f.item()
	of.entry = ""
	m := reflect.MakeMap(f.kind)
	if f.verbatim && !d.expectColons(n, path) {
		return nil, false
	}
	for _, p := range d.pairs(n, path) {
		if v, ok := d.value(p.value, of, p.path); ok {
			m.SetMapIndex(reflect.ValueOf(p.name), reflect.ValueOf(v).Convert(f.kind.Elem()))
		}
	}
	return m.Interface(), true
}

// expectColons refuses {a=b} and {a: b,c}, in which YAML finds a key without a value. The message
// does not repeat that key, which may be part of a secret.
func (d *decoder) expectColons(n *yaml.Node, path string) bool {
	for i := 1; n.Style&yaml.FlowStyle != 0 && i < len(n.Content); i += 2 {
		if v := n.Content[i]; v.Tag == "!!null" && v.Value == "" {
			d.rep.ErrorAt(positionOf(n.Content[i-1]), path, "has a name without a value", `write name: value, and put a value in quotes if it is empty or has a comma`)
			return false
		}
	}
	return true
}

// list reads a sequence. A wrong item becomes a zero value, so that the others keep their indexes.
func (d *decoder) list(n *yaml.Node, f field, path string) (any, bool) {
	if !d.expect(yaml.SequenceNode, n, f, path) {
		return nil, false
	}
	list := []any{}
	for i, item := range n.Content {
		v, ok := d.value(item, f.item(), fmt.Sprintf("%s[%d]", path, i))
		if !ok {
			v = reflect.Zero(f.kind.Elem()).Interface()
		}
		list = append(list, v)
	}
	return list, true
}

// pair is one key of a mapping with its value.
type pair struct {
	name       string
	path       string
	key, value *yaml.Node
}

// pairs lists the keys of a mapping. It reports and omits duplicates, and keys that are not plain
// names.
func (d *decoder) pairs(n *yaml.Node, path string) []pair {
	first := map[string]*yaml.Node{}
	var ps []pair
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		before, again := first[k.Value]
		switch {
		case k.Tag == "!!merge":
			d.rep.ErrorAt(positionOf(k), path, "a merge (<<) is not supported", "write the keys out")
		case k.Kind != yaml.ScalarNode || k.Value == "":
			d.rep.ErrorAt(positionOf(k), path, "has a key that is not a name", "write a plain word before the colon")
		case strings.ContainsFunc(k.Value, func(r rune) bool { return r >= utf8.RuneSelf && !strconv.IsPrint(r) }):
			d.rep.ErrorAt(positionOf(k), path, fmt.Sprintf("has the key %q, which is not a name", k.Value), "retype it")
		case again:
			d.rep.ErrorAt(positionOf(k), report.Join(path, k.Value), fmt.Sprintf("is here twice, first on line %d", before.Line), "remove one of them")
		default:
			first[k.Value] = k
			p := report.Join(path, k.Value)
			if v.Tag == "!!null" || v.Kind != yaml.ScalarNode && v.Style&yaml.FlowStyle == 0 {
				d.rep.Mark(p, positionOf(k)) // The value is absent, or begins on a later line.
			}
			ps = append(ps, pair{k.Value, p, k, v})
		}
	}
	return ps
}

// kindOf names the type of a YAML node for a message.
func kindOf(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	}
	switch n.Tag {
	case "!!int", "!!float":
		return "a number"
	case "!!bool":
		return "true or false"
	case "!!timestamp":
		return "a date"
	case "!!str":
		return "a text"
	}
	return "a value with the tag " + n.Tag
}

func positionOf(n *yaml.Node) report.Position { return report.Position{Line: n.Line, Column: n.Column} }
