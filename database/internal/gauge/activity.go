package gauge

import (
	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/internal/host/proc"
)

// DiskWork is a sign of life of a server's processes. It changes with each 16 MB that they read from
// disks or write to them, so a few lines in a log don't count.
func DiskWork(processes ...int) (sum uint64) {
	for _, id := range processes {
		counters, _ := proc.Read(id, procfs.Proc.IO)
		sum += counters.ReadBytes + counters.WriteBytes
	}
	return sum >> 24
}

// GroupWork is a sign of life of a process group. It changes with each read and each write.
func GroupWork(group int) (sum uint64) {
	for _, id := range Processes() {
		if stat := StatOf(id); stat.State != "" && stat.Group == group {
			counters, _ := proc.Read(id, procfs.Proc.IO)
			sum += counters.RChar + counters.WChar
		}
	}
	return sum
}

// Processes lists the IDs of this machine's processes.
func Processes() (ids []int) {
	all, _ := procfs.AllProcs()
	for _, p := range all {
		ids = append(ids, p.PID)
	}
	return ids
}

// Stat is a part of proc_pid_stat(5). It is zero for a process that is gone.
type Stat struct {
	State                  string
	Parent, Group, Threads int
	Used, Born             uint64 // clock ticks of processor time, and from the machine's boot
	Forked                 bool   // and has started no program since
	Exiting                bool   // it runs none of its code any more
}

// StatOf reads the state of a process.
func StatOf(id int) Stat {
	const exiting, forkNoExec = 0x4, 0x40 // PF_EXITING and PF_FORKNOEXEC in the kernel's sched.h
	s, _ := proc.Read(id, procfs.Proc.Stat)
	return Stat{
		State: s.State, Parent: s.PPID, Group: s.PGRP, Threads: s.NumThreads, Born: s.Starttime,
		Used: uint64(s.UTime) + uint64(s.STime), Forked: s.Flags&forkNoExec != 0, Exiting: s.Flags&exiting != 0,
	}
}
