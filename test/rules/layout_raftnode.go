package rules

// raftnodeArea covers the folder raftnode.
var raftnodeArea = area{
	rows: map[string]row{
		"raftnode":                   {may: []string{"raftnode/internal/...", "arbiter", "arbiter/feed", "cert", "durable", "arbiter/wire", "internal/limit", "internal/printable", "internal/rafttrace"}, why: adapter},
		"raftnode/internal/paths":    {why: "it knows nothing of Raft"},
		"raftnode/internal/proposal": {may: []string{"arbiter", "arbiter/wire", "internal/batch"}, why: "it knows nothing of Raft"},
		"raftnode/internal/rawio":    {why: "it knows nothing of Raft"},
		"raftnode/internal/reply":    {may: []string{"arbiter", "arbiter/wire", "raftnode/internal/proposal"}, why: "it knows nothing of Raft"},
		"raftnode/internal/tenant":   {may: []string{"arbiter", "arbiter/wire", "internal/batch", "raftnode/internal/proposal", "raftnode/internal/reply"}, why: "it knows nothing of Raft"},
	},
	modules: []foreign{
		{"github.com/hashicorp/raft", []string{"raftnode"}, "Raft's types stop at raftnode"},
		{"github.com/hashicorp/raft-boltdb", []string{"raftnode"}, "Raft's types stop at raftnode"},
		{"github.com/hashicorp/go-hclog", []string{"raftnode"}, "Raft's types stop at raftnode"},
		{"go.etcd.io/bbolt", []string{"raftnode"}, "the log's store stops at raftnode"},
		{"golang.org/x/sys/unix", []string{"raftnode", "raftnode/internal/rawio"}, "system calls are the adapters', and the clock is daemon's"},
	},
}
