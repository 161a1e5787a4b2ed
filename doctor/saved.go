package doctor

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// rulesetFiles are loaded by the nftables service of Debian, Red Hat, SUSE, Alpine and Gentoo.
var rulesetFiles = []string{
	"etc/nftables.conf", "etc/sysconfig/nftables.conf", "etc/nftables/rules/main.nft", "etc/nftables.nft", "var/lib/nftables/rules-save",
}

var (
	includeLine = regexp.MustCompile(`(?m)^\s*include\s+"([^"]+)"`)
	anyTable    = regexp.MustCompile(`(?m)^\s*table\s+\w+\s+([\w-]+)\s*\{`)
	plainPath   = regexp.MustCompile(`^[\w./-]+$`)
)

// listedTable matches the tables of one name, if they are indented as nft lists them.
const listedTable = `(?m)^table (?:inet|arp) %s \{.*\n(?:\t\t.*\n|\t(?:flags|set|chain|\}).*\n|\n)*\}$`

// SavedFirewall finds the guard's tables in the files from which nftables is loaded. "nft list
// ruleset" saves them with the machine's own. nft loads a file whole or not at all, and it may not
// touch tables that the daemon owns.
func (m Machine) SavedFirewall(Node) []Finding {
	var out []Finding
	files := slices.Clone(rulesetFiles)
	for i := 0; i < len(files); i++ { // includes make the list longer
		text := m.read(files[i])
		if text == "" {
			continue
		}
		for _, name := range m.included(text) {
			if !slices.Contains(files, name) {
				files = append(files, name)
			}
		}
		for _, table := range guardsIn(text) {
			out = append(out, savedGuard("/"+files[i], text, table))
		}
	}
	return out
}

// included lists the files that a ruleset includes. nft looks for a relative name in /etc.
func (m Machine) included(text string) (all []string) {
	for _, line := range includeLine.FindAllStringSubmatch(text, -1) {
		pattern := line[1]
		if !path.IsAbs(pattern) {
			pattern = path.Join("/etc", pattern)
		}
		names, _ := fs.Glob(m.Files, path.Clean(pattern)[1:]) // nft reports a bad pattern itself
		all = append(all, names...)
	}
	return all
}

// guardsIn names the guard's tables in a ruleset. People's own tables may have such a name, too,
// but not the guard's rules.
func guardsIn(text string) (names []string) {
	bodies := anyTable.Split(text, -1)[1:]
	for i, table := range anyTable.FindAllStringSubmatch(text, -1) {
		if name := table[1]; strings.HasPrefix(name, "solevip_") && strings.Contains(bodies[i], "@guarded4") && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func savedGuard(file, text, table string) Finding {
	p := api.Problem{
		Code: problem.GuardSaved,
		What: file + " contains a copy of solevip's own tables. From Linux 6.9 on nft refuses the whole file while the daemon runs, " +
			"so a restart of nftables leaves this machine without its rules",
		Remedy: "delete the tables called " + table + " from the file",
	}
	// In a file that was edited, sed may miss the end of a table and delete the machine's own rules.
	rest := regexp.MustCompile(fmt.Sprintf(listedTable, table)).ReplaceAllString(text, "")
	if plainPath.MatchString(file) && !strings.Contains(rest, " "+table+" ") && !slices.Contains(guardsIn(rest), table) {
		p.Command = fmt.Sprintf("sed -i --follow-symlinks '/^table [a-z]* %s /,/^}/d' %s", table, file)
	}
	return Of(Warning, "saved firewall", p)
}
