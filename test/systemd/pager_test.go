package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// installPager records the events that the manual recommends for paging.
func (w *week) installPager() {
	text, err := os.ReadFile("../../docs/monitoring.md")
	w.must(err)
	events := regexp.MustCompile("For paging, choose `(.+?)`").FindSubmatch(text)
	if events == nil {
		w.t.Fatal("docs/monitoring.md names no events for paging")
	}
	for _, node := range w.nodes {
		w.run(node, `printf '%s\n' '#!/bin/sh' \
				'echo "$SOLEVIP_EVENT from $SOLEVIP_NODE: $SOLEVIP_TEXT" >>/mnt/pages' >/usr/local/bin/page
			chmod 755 /usr/local/bin/page; touch /mnt/pages; chmod 755 /mnt; chmod 666 /mnt/pages`)
	}
	line := fmt.Sprintf("notify: [{script: /usr/local/bin/page, nodes: [%s], %s}]",
		strings.Join(w.members, ", "), events[1])
	w.run(nspawn.Client, "echo '"+line+"' >>orders/solevip.yaml")
	w.applyDirectory()
}

// takePages returns a line for each page since the last call. An all-clear wakes nobody.
func (w *week) takePages() string {
	path := filepath.Join(w.lab.Shared(), "pages")
	text, err := os.ReadFile(path)
	if os.IsNotExist(err) && w.load.reader == nil { // a week without a database has no pager
		return ""
	}
	w.must(err)
	w.must(os.Truncate(path, 0))
	return regexp.MustCompile(`(?m)^recovered .*\n`).ReplaceAllString(string(text), "")
}
