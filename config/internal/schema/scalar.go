package schema

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// scalar reads a value that is written as one scalar. A wrong value with a clear meaning is
// reported and then read as it was meant. With the default in its place, validation would blame
// other keys that are correct.
func (d *decoder) scalar(n *yaml.Node, f field, path string) (any, bool) {
	if n.Kind != yaml.ScalarNode {
		d.rep.Error(path, "is "+kindOf(n)+", but "+wantedType(f)+" is wanted", cmp.Or(f.hint, "write one plain value"))
		return nil, false
	}
	switch f.kind {
	case durationType:
		return d.duration(n, f, path)
	case addrType:
		return d.addr(n, f, path)
	case prefixType:
		return d.prefix(n, path)
	}
	switch f.kind.Kind() {
	case reflect.Bool:
		return d.boolean(n, path)
	case reflect.String:
		return d.text(n, f, path)
	}
	return d.number(n, f, path)
}

// wantedType names the type of a field for a message.
func wantedType(f field) string {
	switch {
	case f.kind == addrType:
		return "an IP address"
	case f.kind == prefixType:
		return "an address such as 10.0.0.100/24"
	case f.kind == durationType:
		return "a duration"
	case f.kind.Kind() == reflect.Bool:
		return "true or false"
	case f.kind.Kind() == reflect.String:
		return "a text"
	}
	return "a number"
}

var unitless = regexp.MustCompile(`^[-+]?[0-9.]+$`)

func (d *decoder) duration(n *yaml.Node, f field, path string) (any, bool) {
	v, err := time.ParseDuration(n.Value)
	low, _ := time.ParseDuration(f.low)
	high, _ := time.ParseDuration(f.high)
	switch {
	case unitless.MatchString(n.Value) && !(n.Value == "0" && low == 0):
		d.rep.Error(path, n.Value+" has no unit", fmt.Sprintf("write %ss or %sms", n.Value, n.Value))
		meant, err := time.ParseDuration(n.Value + "s")
		return meant, err == nil && meant >= low && meant <= high
	case err != nil:
		d.rep.Error(path, fmt.Sprintf("%q is not a duration", n.Value), "write a number with a unit (ms, s, m, h), such as 1.5s or 500ms")
	case v < low || v > high:
		d.rep.Error(path, fmt.Sprintf("%v is not between %s and %s", v, f.low, f.high), cmp.Or(f.hint, "choose a duration from that range"))
	default:
		return v, true
	}
	return nil, false
}

func hasPort(text string) bool {
	_, err := netip.ParseAddrPort(text)
	return err == nil
}

func (d *decoder) addr(n *yaml.Node, f field, path string) (any, bool) {
	v, err := netip.ParseAddr(n.Value)
	switch {
	case err != nil && strings.Contains(n.Value, "/"):
		d.rep.Error(path, fmt.Sprintf("%q has a prefix length", n.Value), "write the address alone")
	case err != nil && hasPort(n.Value):
		d.rep.Error(path, fmt.Sprintf("%q has a port", n.Value), d.hints.HasPort)
	case err != nil:
		d.rep.Error(path, fmt.Sprintf("%q is not an IP address", n.Value), "write the address itself: a name needs DNS, which may be down when it matters")
	case v.Zone() != "" || v.Is4In6():
		d.rep.Error(path, fmt.Sprintf("%q is not a plain IP address", n.Value), "write it without a zone, and IPv4 in dotted form")
	default:
		return v, true
	}
	return nil, false
}

// prefix reads an address with its prefix length. A bare address becomes a host prefix.
func (d *decoder) prefix(n *yaml.Node, path string) (any, bool) {
	v, err := netip.ParsePrefix(n.Value)
	if one, err1 := netip.ParseAddr(n.Value); err1 == nil && one.Zone() == "" {
		v, err = netip.PrefixFrom(one, one.BitLen()), nil
	}
	if err != nil || v.Addr().Is4In6() {
		d.rep.Error(path, fmt.Sprintf("%q is not an address", n.Value), "write it with its prefix length, such as 10.0.0.100/24")
		return nil, false
	}
	return v, true
}

// booleans has the spellings of a boolean, in lower case. Ansible's templates write True, and YAML
// 1.1 also has yes and on. The key's type decides whether such a word is a boolean or a text.
var booleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

// IsBoolean reports whether a word is a spelling of true or false.
func IsBoolean(word string) bool {
	_, is := booleans[strings.ToLower(word)]
	return is
}

func (d *decoder) boolean(n *yaml.Node, path string) (any, bool) {
	word := strings.ToLower(n.Value)
	v, known := booleans[word]
	if !known {
		d.rep.Error(path, fmt.Sprintf("%q is not true or false", n.Value), "write true or false")
		return word == "y", word == "y" || word == "n"
	}
	if n.Style != 0 && n.Tag != "!!bool" {
		d.rep.Error(path, "is a text", "remove the quotes")
	}
	return v, true
}

// text reads a string. Its messages do not repeat free text, which may be a misplaced secret.
func (d *decoder) text(n *yaml.Node, f field, path string) (any, bool) {
	item := strings.HasSuffix(path, "]")
	on, isBoolean := booleans[strings.ToLower(n.Value)]
	switch {
	// A tool that reads YAML 1.1 turns the choices on and off into booleans.
	case isBoolean && on && slices.Contains(f.words, "on"):
		return "on", true
	case isBoolean && !on && slices.Contains(f.words, "off"):
		return "off", true
	case n.Tag != "!!str" && n.Tag != "!!bool" && !f.plain:
		hint := "put it in quotes"
		if len(f.words) > 0 {
			hint = "write one of: " + strings.Join(f.words, ", ")
		}
		d.rep.Error(path, "is "+kindOf(n)+", but a text is wanted", hint)
	case n.Value == "" && !item:
		d.rep.Error(path, "is empty", cmp.Or(f.hint, "give it a value, or remove the key"))
	case strings.ContainsFunc(n.Value, func(r rune) bool { return r < ' ' || r == 0x7f }):
		d.rep.Error(path, "has a line break or another control character", "write it on one line")
	case len(f.words) > 0 && !slices.Contains(f.words, n.Value):
		hint := "write one of: " + strings.Join(f.words, ", ")
		meant, near := Nearest(n.Value, f.words)
		if near {
			hint = fmt.Sprintf("did you mean %s? (%s)", meant, strings.Join(f.words, ", "))
		}
		d.rep.Error(path, fmt.Sprintf("%q is not known here", n.Value), hint)
		return meant, near
	default:
		return n.Value, true
	}
	return nil, false
}

// verbatim reads a text for another program, whatever type YAML sees in it.
func (d *decoder) verbatim(n *yaml.Node, path string) (any, bool) {
	switch {
	case strings.ContainsRune(n.Value, 0):
		d.rep.Error(path, "has a null character", "remove it")
	case n.Style&yaml.TaggedStyle != 0 && n.Tag != "!!str", n.Anchor != "":
		d.rep.Error(path, "begins with ! or &, which YAML does not read as text", "put it in quotes")
	default:
		return n.Value, true
	}
	return nil, false
}

var decimal = regexp.MustCompile(`^-?(0|[1-9][0-9]*)$`)

// number reads a whole number. It accepts only decimal, because YAML reads 051 as 41.
func (d *decoder) number(n *yaml.Node, f field, path string) (any, bool) {
	low, _ := strconv.Atoi(f.low)
	high, _ := strconv.Atoi(f.high)
	v, err := strconv.Atoi(n.Value)
	switch {
	case n.Tag == "!!str" && n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0 && decimal.MatchString(n.Value):
		d.rep.Error(path, "is a text", "remove the quotes")
	case n.Tag != "!!int" && n.Tag != "!!float":
		d.rep.Error(path, fmt.Sprintf("%q is not a number", n.Value), cmp.Or(f.hint, fmt.Sprintf("write a number from %s to %s", f.low, f.high)))
	case !decimal.MatchString(n.Value) && !strings.ContainsAny(n.Value, ".eE"):
		d.rep.Error(path, fmt.Sprintf("%s is not plain decimal: YAML reads other forms, such as octal, into it", n.Value), "write it in decimal, without leading zeros or underscores")
	case !decimal.MatchString(n.Value):
		d.rep.Error(path, n.Value+" is not a whole number", fmt.Sprintf("write a number from %s to %s", f.low, f.high))
	case err != nil || v < low || v > high:
		d.rep.Error(path, fmt.Sprintf("%s is not between %s and %s", n.Value, f.low, f.high), cmp.Or(f.hint, "choose a number from that range"))
	default:
		return v, true
	}
	return nil, false
}
