package cli

import (
	"regexp"
	"slices"
	"strings"
)

// This file only chooses where a line may break. If it misjudges a sentence, a line ends early.

// programs are those whose commands the messages quote in the middle of a sentence.
var programs = strings.Fields(`apt-get chgrp chmod chown dnf firewall-cmd ip iptables journalctl modprobe nft openssl
	restorecon rm runuser scp semanage setsebool ssh sudo sysctl systemctl ufw`)

var (
	// spacedWord has the spaces before it. A number with its unit is one word.
	spacedWord = regexp.MustCompile(`^ *(?:[(<]?[0-9.]+ (?:[mµ]?s|min|h|[kKMGT]i?B)\b\S*|\S*)`)
	// shellSyntax tells a long command from a long sentence that begins with a program's name.
	shellSyntax = regexp.MustCompile(` (-|/|&&|\|)|=`)
)

// splitPhrases splits a line into the parts that should not be broken, each with the spaces before it.
// Most are words. A command is one phrase, so that it can be pasted.
func (l layout) splitPhrases(line string) []string {
	var words, phrases []string
	for line != "" {
		word := spacedWord.FindString(line)
		if word == "" { // a tab, or another space of Unicode
			word = line[:1]
		}
		words, line = append(words, word), line[len(word):]
	}
	for i := 0; i < len(words); {
		n := 1
		if l.beginsCommand(words[i:]) {
			isAnnounced := i == 0 || strings.HasSuffix(words[i-1], ":")
			n = l.countWordsToKeep(words[i:], isAnnounced)
		}
		phrases, i = append(phrases, strings.Join(words[i:i+n], "")), i+n
	}
	return phrases
}

func (l layout) beginsCommand(words []string) bool {
	if len(words) < 2 {
		return false
	}
	program, verb := strings.TrimLeft(words[0], " ("), strings.Trim(words[1], " ,;.:)")
	return slices.Contains(programs, program) || program == "solevip" && slices.Contains(l.verbs, verb)
}

// countWordsToKeep is the length of the command with which the words begin. Only punctuation shows
// where a command ends. So a long one is kept only as far as a line has room, unless a colon
// announces it.
func (l layout) countWordsToKeep(words []string, isAnnounced bool) int {
	n := 1
	for n < len(words) && !l.endsCommand(words, n) {
		n++
	}
	command := func() string { return strings.TrimLeft(strings.Join(words[:n], ""), " ") }
	if isAnnounced && shellSyntax.MatchString(command()) {
		return n
	}
	for n > 1 && !l.fits(hangingIndent+command()) {
		n--
	}
	return n
}

// conjunctions take up the sentence after a command.
var conjunctions = strings.Fields("after and before if once or that unless until when")

// endsCommand reports whether a command ends after its first n words.
func (l layout) endsCommand(words []string, n int) bool {
	command, next := strings.Join(words[:n], ""), strings.TrimLeft(words[n], " ")
	switch {
	case strings.Count(command, `"`)%2 == 1 || strings.Count(command, " '") > strings.Count(command+" ", "' "):
		return false
	case strings.HasSuffix(command, ";"):
		return !l.beginsCommand(words[n:])
	}
	return strings.ContainsAny(command[len(command)-1:], ",.:)") ||
		strings.IndexAny(next, "([") == 0 || slices.Contains(conjunctions, next)
}
