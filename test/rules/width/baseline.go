package main

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"os"
	"slices"
	"strings"
)

const baselineHeader = `# Hashes of the long Go lines that are older than the limit. Never add one: wrap the line.
# "go run ./test/rules/width -prune" removes the unused ones.
`

// counts says how many lines have each hash.
type counts map[string]int

// hash identifies a line by its words, so that gofmt may indent and align it anew.
func hash(line string) string {
	sum := sha256.Sum256([]byte(strings.Join(strings.Fields(line), " ")))
	return hex.EncodeToString(sum[:5])
}

func tally(lines []longLine) counts {
	c := counts{}
	for _, l := range lines {
		c[l.hash]++
	}
	return c
}

// intersect keeps the smaller count of each hash.
func (c counts) intersect(other counts) counts {
	both := counts{}
	for h, n := range c {
		both[h] = min(n, other[h])
	}
	return both
}

// readBaseline reads a file that has a hash on each line, repeated for each copy.
func readBaseline(path string) (counts, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c := counts{}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			c[strings.TrimSpace(line)]++
		}
	}
	return c, nil
}

func (c counts) write(path string) error {
	text := []byte(baselineHeader)
	for _, h := range slices.Sorted(maps.Keys(c)) {
		text = append(text, strings.Repeat(h+"\n", c[h])...)
	}
	return os.WriteFile(path, text, 0o644)
}
