package guest

import (
	"fmt"
	"os"
)

func (m Machine) hostDirOptions() (options []string) {
	for i, dir := range m.HostDirs {
		options = append(options, "-virtfs", fmt.Sprintf("local,mount_tag=host%d,security_model=none,multidevs=remap,readonly=on,path=%s", i, dir))
	}
	return options
}

// writeHostScript writes the part of init.sh that lets the host's programs run in the guest.
func (m Machine) writeHostScript() error {
	if len(m.HostDirs) == 0 {
		return nil
	}
	script := "mkdir -m 1777 /dev/shm /var/tmp\nln -s /proc/self/fd /dev/fd\n"
	for _, file := range []string{"/etc/passwd", "/etc/group"} {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		script += Quote("printf", "%s", string(text)) + " >" + file + "\n"
	}
	for i, dir := range m.HostDirs {
		script += fmt.Sprintf("mkdir -p %[2]s\nmount -t 9p -o trans=virtio,msize=512000,cache=loose,ro host%[1]d %[2]s\n", i, Quote(dir))
	}
	return os.WriteFile(m.path("host.sh"), []byte(script+"PATH=/bin:"+Quote(os.Getenv("PATH"))+"\n"), 0o600)
}
