package guest

import (
	"os"
	"regexp"
	"strings"
)

// securityOptions choose the kernel's security modules. Denials go to the console, where they
// outlive a power cut. By default the kernel would log only ten in five seconds.
func (m Machine) securityOptions() string {
	if m.AppArmor {
		return " lsm=capability,apparmor loglevel=6 sysctl.kernel.printk_ratelimit=0"
	}
	return " lsm=capability"
}

var denialLine = regexp.MustCompile(`apparmor="DENIED" .*`)

// Denials lists what AppArmor has denied in all boots, in the kernel's words, oldest first.
func (m Machine) Denials() ([]string, error) {
	console, err := os.ReadFile(m.path("console"))
	return denialLine.FindAllString(strings.ReplaceAll(string(console), "\r", ""), -1), err
}
