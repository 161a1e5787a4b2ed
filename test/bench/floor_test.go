package bench_test

import (
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// floor is how long "ip -batch" takes to add the lab's addresses, on as many links, in a namespace
// where nothing else happens. There is no guard in it and no announcement.
func (c *cluster) floor() time.Duration {
	ip := func(input string, args ...string) time.Duration {
		cmd := exec.Command("ip", args...)
		cmd.Stdin = strings.NewReader(input)
		began := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			c.b.Fatalf("ip %v: %v: %s", args, err, out)
		}
		return time.Since(began)
	}
	ns := c.Namespace("floor")
	ip("", "netns", "add", ns)
	defer ip("", "netns", "delete", ns)
	var links, addresses strings.Builder
	count := c.Extra/255 + 1
	for i := range count {
		fmt.Fprintf(&links, "link add link%d up type bridge\n", i)
	}
	for i := range c.VIPs() {
		fmt.Fprintf(&addresses, "address add 10.78.%d.%d/32 dev link%d valid_lft 9 preferred_lft 9\n", i/256, i%256, i%count)
	}
	ip(links.String(), "-n", ns, "-batch", "-")
	return ip(addresses.String(), "-n", ns, "-batch", "-")
}
