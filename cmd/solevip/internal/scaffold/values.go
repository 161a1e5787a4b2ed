package scaffold

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// none is the answer that leaves something out.
const none = "none"

var (
	assignment = regexp.MustCompile(`(?:^|;?[,\s]+)([\w.-]+)\s*=`)
	inQuotes   = regexp.MustCompile(`^(?:'([^']+)'|"([^"]+)")$`)
	urlOrJSON  = regexp.MustCompile(`(?i)^['"]?(http|\{\s*")`)
	bmcURL     = regexp.MustCompile(`(?i)^(?:https://)?(?:\[([^/]+)\]|([^/]+))(?:/redfish/v1)?/?$`)
)

// unquote removes the quotes that people put around an answer, as they would for a shell.
func unquote(text string) string { return inQuotes.ReplaceAllString(text, "$1$2") }

func indexOf(hosts []host, name string) int {
	return slices.IndexFunc(hosts, func(h host) bool { return strings.EqualFold(h.Name, name) })
}

// namesMember reports whether an answer has a part for a certain member.
func namesMember(answer string, members []host) bool {
	return slices.ContainsFunc(assignment.FindAllStringSubmatch(unquote(answer), -1), func(m []string) bool { return indexOf(members, m[1]) >= 0 })
}

// valuesByMember parses an answer that is either one value for all members, or MEMBER=VALUE,...
// A member has one value for each time that it is named.
func valuesByMember(answer string, f form, members []host) (map[string][]string, error) {
	if !utf8.ValidString(answer) {
		return nil, errors.New("the text is not UTF-8")
	}
	values := map[string][]string{}
	add := func(member, value string) {
		if value = strings.TrimSpace(value); f == formBMC {
			value = bmcURL.ReplaceAllString(unquote(value), "$1$2")
		} else if f != formArguments && !f.isList() && (f != formBody || strings.HasPrefix(value, "'")) {
			value = unquote(value)
		}
		if value != "" {
			values[member] = append(values[member], strings.ReplaceAll(value, "{node}", member))
		}
	}
	if !namesMember(answer, members) {
		for _, m := range members {
			add(m.Name, answer)
		}
		return values, nil
	}
	answer = strings.Trim(unquote(answer), ", \t")
	for _, at := range slices.Backward(assignment.FindAllStringSubmatchIndex(answer, -1)) {
		name := answer[at[2]:at[3]]
		if i := indexOf(members, name); i >= 0 {
			add(members[i].Name, answer[at[1]:])
			answer = answer[:at[0]]
		} else if f == formWord || f == formMethod || f == formBMC || (f == formText || f == formBody) && urlOrJSON.MatchString(answer[at[1]:]) {
			return nil, fmt.Errorf("%s is not a member", name)
		} else if _, openQuote := splitWords(answer[:at[0]], false); f == formArguments && openQuote == nil && strings.Contains(answer[at[0]:at[2]], ",") {
			return nil, fmt.Errorf("%s is not a member; if it is part of an argument, put that in quotes", name)
		}
	}
	if answer != "" {
		return nil, errors.New("the first value is not for a member: write one value for all, or HOSTNAME=VALUE for each")
	}
	for _, list := range values {
		slices.Reverse(list)
	}
	return values, nil
}

// splitWords splits a text at blanks, and optionally at commas. Single and double quotes keep
// their contents together; no other character is special.
func splitWords(text string, atCommas bool) (words []string, err error) {
	var quote rune
	inWord := false
	for _, r := range text {
		if quote == 0 && (unicode.IsSpace(r) || atCommas && r == ',') {
			inWord = false
			continue
		}
		if !inWord {
			words, inWord = append(words, ""), true
		}
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		default:
			words[len(words)-1] += string(r)
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("the closing %c is missing", quote)
	}
	return words, nil
}
