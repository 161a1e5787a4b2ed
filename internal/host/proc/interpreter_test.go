package proc

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// The kernel is the measure: a script is refused if, and only if, it fails when it is run.
func TestScriptsThatCannotStart(t *testing.T) {
	for name, row := range map[string]struct{ text, want string }{
		"plain":                   {"#!/bin/sh\n", ""},
		"blanks and an option":    {"#! /bin/sh -e\n", ""},
		"by env":                  {"#!/usr/bin/env sh\n", ""},
		"CRLF":                    {"#!/bin/sh\r\nexit 0\r\n", "Windows line endings"},
		"CRLF behind an option":   {"#!/bin/sh -e\r\n", "Windows line endings"},
		"CRLF, by env":            {"#!/usr/bin/env sh\r\n", "Windows line endings"},
		"no first line":           {"exit 0\n", "doesn't begin with #!"},
		"an empty line first":     {"\n#!/bin/sh\n", "doesn't begin with #!"},
		"empty":                   {"", "doesn't begin with #!"},
		"byte-order mark":         {"\ufeff#!/bin/sh\n", "byte-order mark"},
		"UTF-16":                  {"\xff\xfe#\x00!\x00", "UTF-16"},
		"no such interpreter":     {"#!/bin/hs\n", `"/bin/hs"`},
		"no such one, by env":     {"#!/usr/bin/env pyhton\n", `"pyhton"`},
		"a name without its path": {"#!sh\n", `"sh"`},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "hook")
			syscall.ForkLock.RLock() // a child that inherits the open file would keep it busy
			err := os.WriteFile(path, []byte(row.text), 0o755)
			syscall.ForkLock.RUnlock()
			if err != nil {
				t.Fatal(err)
			}
			if err := CheckStart(path); (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
			res, err := Run(t.Context(), Command{Path: path, Env: Env()})
			if works := err == nil && res.Code == 0; works != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
				t.Errorf("when it is run: exit status %d, %v", res.Code, err)
			}
		})
	}
	if err := CheckStart("/bin/sh"); err != nil {
		t.Errorf("a binary: %v", err)
	}
}

func FuzzInterpreter(f *testing.F) {
	f.Add([]byte("#! /bin/sh -e\r\n"))
	f.Fuzz(func(t *testing.T, head []byte) {
		if words, err := interpreterOf("x", head); len(words) > 0 && (err != nil || !strings.HasPrefix(string(head), "#!")) {
			t.Errorf("%q, %v", words, err)
		}
	})
}
