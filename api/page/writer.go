package page

import (
	"bytes"
	"fmt"
	"html"
	"strings"
)

// The page is written by functions and not by html/template. A template calls methods by name, so
// the linker would have to keep every method of the whole program, which takes megabytes.

// markup is HTML of our own. Only constants and embedded files have this type: never convert to it.
type markup string

// writer collects a page. Everything but markup is escaped on its way in.
type writer struct{ page bytes.Buffer }

// print writes markup with a value for each %s. A %s may stand in text, or in a quoted attribute
// that is no URL, style or script.
func (w *writer) print(m markup, values ...any) {
	escaped := make([]any, len(values))
	for i, v := range values {
		escaped[i] = html.EscapeString(strings.ReplaceAll(fmt.Sprint(v), "\x00", "\uFFFD"))
	}
	fmt.Fprintf(&w.page, string(m), escaped...)
}

// optional is print for a value that may be empty: then nothing is written.
func (w *writer) optional(m markup, value string) {
	if value != "" {
		w.print(m, value)
	}
}

// verbatim writes markup in which % means nothing.
func (w *writer) verbatim(m markup) { w.page.WriteString(string(m)) }

// list writes items between two pieces of markup, or nothing if there are no items.
func list[T any](w *writer, begin markup, items []T, each func(T), end markup) {
	if len(items) == 0 {
		return
	}
	w.verbatim(begin)
	for _, item := range items {
		each(item)
	}
	w.verbatim(end)
}
