package mysqlverify

import (
	"encoding/hex"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/solevip/solevip/database/verify"
)

// Requests come from other members. Each part of one enters a statement through this file.

var (
	errBadName  = errors.New("the request has an invalid name")
	errBadBound = errors.New("the request has an invalid bound")
)

// isText reports whether the server's catalog can store a text.
func isText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return r == 0 || r > 0xffff })
}

func isName(name string) bool {
	return name != "" && isText(name) && utf8.RuneCountInString(name) <= 64
}

// isUsersSchema reports whether a schema is compared.
func isUsersSchema(name string) bool {
	return isName(name) && !isInternalName(name) && !slices.Contains(systemSchemas, strings.ToLower(name))
}

func quoteName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

var textEscapes = strings.NewReplacer(`\`, `\\`, `'`, `''`)

func quoteText(text string) string { return "'" + textEscapes.Replace(text) + "'" }

// isOneOf is the condition that a column has one of some texts. The server may ignore their case.
func isOneOf(column string, texts []string) string {
	if len(texts) == 1 { // only then does MariaDB open a table without listing its directory
		return column + " = " + quoteText(texts[0])
	}
	return column + " IN (" + join(texts, quoteText) + ")"
}

// join makes a list with commas.
func join[T any](items []T, format func(T) string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = format(item)
	}
	return strings.Join(texts, ", ")
}

func quoteTable(table verify.Name) (string, error) {
	if table.Kind != verify.KindTable || !isUsersSchema(table.Schema) || !isName(table.Name) {
		return "", errBadName
	}
	return quoteName(table.Schema) + "." + quoteName(table.Name), nil
}

func checkColumns(columns []verify.Column) error {
	if slices.ContainsFunc(columns, func(c verify.Column) bool { return !isName(c.Name) }) {
		return errBadName
	}
	return nil
}

var (
	numberPattern  = regexp.MustCompile(`^-?[0-9]{1,65}(\.[0-9]{1,38})?$`)
	plainPattern   = regexp.MustCompile(`^[0-9a-f:. -]{1,64}$`)
	charsetPattern = regexp.MustCompile(`^([a-z][a-z0-9]{1,15})_\w+$`)
)

// quoteValue returns the literal for one value of a bound. It has the column's own type, so the
// server compares it in the order of the index.
func quoteValue(column verify.Column, value []byte) (string, error) {
	switch familyOf(column) {
	case integer, decimal:
		if numberPattern.Match(value) {
			return string(value), nil
		}
	case temporal, address:
		if plainPattern.Match(value) {
			return "'" + string(value) + "'", nil
		}
	case characters:
		if charset := charsetPattern.FindStringSubmatch(column.Collation); charset != nil {
			return "_" + charset[1] + " X'" + hex.EncodeToString(value) + "'", nil
		}
	case octets:
		return "X'" + hex.EncodeToString(value) + "'", nil
	}
	return "", errBadBound
}

// compareKey is the condition that a key is on one side of a bound. The operator is <, <= or >. It
// is spelled out, because the servers use no index for a comparison of rows.
func compareKey(key []verify.Column, operator string, bound verify.Bound) (string, error) {
	if len(key) == 0 || len(key) != len(bound) {
		return "", errBadBound
	}
	value, err := quoteValue(key[0], bound[0])
	if err != nil {
		return "", err
	}
	name := quoteName(key[0].Name)
	if len(key) == 1 {
		return name + " " + operator + " " + value, nil
	}
	rest, err := compareKey(key[1:], operator, bound[1:])
	return "(" + name + " " + operator[:1] + " " + value + " OR " + name + " = " + value + " AND " + rest + ")", err
}

// mostKeyColumns is the servers' limit.
const mostKeyColumns = 32

// fromSpan returns the clauses FROM and WHERE for a span. The operator compares keys with its end.
func fromSpan(span verify.Span, operator string) (string, error) {
	table, err := quoteTable(span.Table)
	if err != nil {
		return "", err
	}
	if len(span.Key) > mostKeyColumns || checkColumns(span.Key) != nil {
		return "", errBadName
	}
	text := " FROM " + table + " WHERE TRUE"
	for _, side := range []struct {
		operator string
		bound    verify.Bound
	}{{">", span.After}, {operator, span.Through}} {
		if len(side.bound) == 0 {
			continue
		}
		condition, err := compareKey(span.Key, side.operator, side.bound)
		if err != nil {
			return "", err
		}
		text += " AND " + condition
	}
	return text, nil
}
