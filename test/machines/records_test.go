package machines_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/solevip/solevip/test/kit/guest"
)

// startWriter starts ./writer on the client. Its output goes to files that the host can read.
func (c cluster) startWriter(group string, args ...string) {
	c.sh(client, fmt.Sprintf("cd %s; writer %s %s >%[2]s.acknowledged 2>%[2]s.error &", guest.Quote(c.Dir), group, guest.Quote(args...)))
	c.awaitWrites(group)
}

// acknowledged counts the records that a group has acknowledged. A writer's error ends the test.
func (c cluster) acknowledged(group string) int {
	c.t.Helper()
	if text, _ := os.ReadFile(filepath.Join(c.Dir, group+".error")); len(text) > 0 {
		c.t.Fatalf("the client of %s failed: %s", group, text)
	}
	text, _ := os.ReadFile(filepath.Join(c.Dir, group+".acknowledged"))
	return strings.Count(string(text), "\n")
}

// awaitWrites waits for a record that is begun from now on, and returns the last one's number.
func (c cluster) awaitWrites(group string) (last int) {
	c.t.Helper()
	underWay := c.acknowledged(group) + 1
	c.eventually(func() error {
		if last = c.acknowledged(group); last <= underWay {
			return fmt.Errorf("the client of %s is stuck after record %d", group, last)
		}
		return nil
	})
	return last
}

// expectFileRecords reads on the server, where the client's cache can't hide a loss.
func (c cluster) expectFileRecords(holder string) {
	c.t.Helper()
	last := c.awaitWrites("files")
	const cd = "cd /srv/files/export/scratch; "
	c.expectNumbers("the open file", c.sh(holder, cd+"cat records"), last)
	c.expectNumbers("the new files", c.sh(holder, cd+fmt.Sprintf("seq -f %%.0f.new %d | xargs cat", last)), last)
	c.sh(holder, cd+`grep "POSIX.*WRITE.*:$(stat -c %i records) " /proc/locks`)
}

func (c cluster) expectRedisRecords() {
	c.t.Helper()
	last := c.awaitWrites("redis")
	c.expectNumbers("Redis", c.sh(client, inLab("redis-cli -h 10.0.0.101 -a CHANGE-ME sort records")), last)
}

// expectNumbers checks that the lines of a text count from 1 to at least last.
func (c cluster) expectNumbers(where, text string, last int) {
	c.t.Helper()
	for n := 1; n <= last; n++ {
		var line string
		if line, text, _ = strings.Cut(text, "\n"); line != strconv.Itoa(n) {
			c.t.Fatalf("%s: record %d of %d is %.40q", where, n, last, line)
		}
	}
	c.t.Logf("%s: all %d records", where, last)
}
