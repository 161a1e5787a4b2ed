// Package schema decodes YAML strictly into a tagged struct. It fills in defaults, marks the
// position of each value, and reports every value that has the wrong type or is out of range.
//
// It knows no key of solevip and compares no value with another. The struct's tags are the schema:
//
//	mapstructure:"timeout"  the key; "-" marks a field that is not in the file
//	default:"3s"            the value of a missing key
//	computed:"size / 4"     how the caller computes a missing key, for the reference
//	required:"true"         a mapping without this key is refused
//	range:"1-255"           the least and the greatest value of a number or a duration
//	oneof:"red green"       the allowed words
//	plain:"true"            a text that may also be written as a number
//	verbatim:"true"         a text, or a mapping's values, as typed, even empty or on several lines
//	file:"true"             a path, for the reference; a key that ends in _file needs no tag
//	short:"path"            a bare value stands for a mapping with this one key
//	each:"address"          the same as short, for each item of a list
//	bare:"true"             the field that short or each names is no key of the mapping
//	entry:"NAME"            a mapping from names to entries, and its placeholder in the reference
//	hint:"..."              what to do if the value is missing or of the wrong type
package schema

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/go-viper/mapstructure/v2"
	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/config/internal/report"
)

// Hints is the advice that depends on what the file is for.
type Hints struct {
	Reference   string // the document that describes the file
	NotAMapping string // the remedy for a file that is a list or a scalar
	HasPort     string // the remedy for an IP address that is written with a port
	// UnknownKey explains a key that is not among the known keys of its mapping.
	UnknownKey func(key string, known []string) (what, hint string)
}

// Decode reads UTF-8 text into a T, and adds the positions and problems to rep. A wrong value is
// replaced by what it clearly means, by its default or by zero, so that the caller can validate the
// rest. Decode returns false if the text has no mapping to validate.
func Decode[T any](rep *report.Report, text []byte, hints Hints) (T, bool) {
	defer rep.MuteFailedKeys()
	v := viper.NewWithOptions(viper.WithDecoderRegistry(codec{&decoder{rep, hints}, reflect.TypeFor[T]()}))
	v.SetConfigType("yaml")
	var out T
	err := v.ReadConfig(bytes.NewReader(text))
	if err == nil {
		err = v.UnmarshalExact(&out, func(c *mapstructure.DecoderConfig) {
			c.DecodeHook, c.WeaklyTypedInput = nil, false
		})
	}
	if err != nil {
		rep.Error("", err.Error(), "see "+hints.Reference)
	}
	return out, rep.Has("")
}

// codec makes viper use our decoder for every format.
type codec struct {
	decoder *decoder
	root    reflect.Type
}

func (c codec) Decoder(string) (viper.Decoder, error) { return c, nil }

// Decode builds the tree that viper unmarshals. It reports mistakes instead of returning them, so
// that viper goes on with the valid keys.
func (c codec) Decode(text []byte, tree map[string]any) error {
	d := c.decoder
	n := parse(d.rep, text, d.hints.Reference)
	if n != nil && d.expect(yaml.MappingNode, n, field{hint: d.hints.NotAMapping}, "") {
		d.rep.Mark("", positionOf(n))
		d.fill(tree, n, fieldsOf(c.root), "")
	}
	return nil
}

// Names lists the keys of the mapping that a chain of keys leads to. It ignores mistakes, and
// returns nil if there is no such mapping.
func Names(text []byte, keys ...string) (names []string) {
	d := &decoder{rep: new(report.Report)}
	pairs := func(n *yaml.Node) []pair {
		if n == nil || n.Kind != yaml.MappingNode {
			return nil
		}
		return d.pairs(n, "")
	}
	all := pairs(parse(d.rep, text, ""))
	for _, key := range keys {
		i := slices.IndexFunc(all, func(p pair) bool { return p.name == key })
		if i < 0 {
			return nil
		}
		all = pairs(all[i].value)
	}
	for _, p := range all {
		names = append(names, p.name)
	}
	return names
}

// Merge adds the entries of more to the mappings of a text, or returns the text if it can't.
func Merge(text, more []byte) []byte {
	into, from := parse(new(report.Report), text, ""), parse(new(report.Report), more, "")
	if into == nil || from == nil {
		return text
	}
	merge(into, from)
	if merged, err := yaml.Marshal(into); err == nil {
		return merged
	}
	return text
}

func merge(into, from *yaml.Node) {
	if into.Kind != yaml.MappingNode || from.Kind != yaml.MappingNode {
		*into = *from
		return
	}
	d := &decoder{rep: new(report.Report)}
	present := d.pairs(into, "")
	for _, p := range d.pairs(from, "") {
		if i := slices.IndexFunc(present, func(q pair) bool { return q.name == p.name }); i >= 0 {
			merge(present[i].value, p.value)
		} else {
			into.Content = append(into.Content, p.key, p.value)
		}
	}
}
