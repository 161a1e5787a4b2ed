package rules

// raftnodeArea covers the folder raftnode.
var raftnodeArea = area{
	rows: map[string]row{
		"raftnode": {
			may: []string{
				"raftnode/internal/...", "arbiter", "arbiter/feed", "cert", "arbiter/wire",
				"raftnode/rafttrace", "internal/host/room",
			},
			why: adapter,
		},
		"raftnode/internal/paths": {why: "it knows nothing of Raft"},
		"raftnode/internal/proposal": {
			may: []string{"arbiter", "arbiter/wire", "arbiter/batch"},
			why: "it knows nothing of Raft",
		},
		"raftnode/internal/reply": {
			may: []string{"arbiter", "arbiter/wire", "raftnode/internal/proposal"},
			why: "it knows nothing of Raft",
		},
		"raftnode/internal/tenant": {
			may: []string{
				"arbiter", "arbiter/wire", "arbiter/batch", "raftnode/internal/proposal",
				"raftnode/internal/reply",
			},
			why: "it knows nothing of Raft",
		},

		"raftnode/internal/commit": {
			may: append(
				raftParts(
					"disk", "election", "engine", "fsm", "lifecycle", "logging", "nodeconf", "proposal",
					"raftconf", "replica", "reply",
				),
				"arbiter", "arbiter/wire",
			),
			why: "the leader's side neither retries nor routes",
		},
		"raftnode/internal/disk": {
			may: append(
				raftParts("logging", "raftconf"),
				"arbiter/wire", "durable", "raftnode/rafttrace", "internal/host/room",
			),
			why: "it uses no network, and reads no command",
		},
		"raftnode/internal/election": {
			may: raftParts("disk", "hello", "lifecycle", "logging", "mesh", "nodeconf", "raftconf", "replica"),
			why: "it judges votes, and leaves their enforcement to raftrpc",
		},
		"raftnode/internal/engine": {
			may: append(
				raftParts(
					"disk", "lifecycle", "logging", "nodeconf", "proposal", "raftconf", "raftrpc", "replica",
					"reply", "transport",
				),
				"arbiter/wire",
			),
			why: "it runs Raft, and leaves every policy to its callers",
		},
		"raftnode/internal/forward": {
			may: append(
				raftParts("commit", "lifecycle", "mesh", "nodeconf", "proposal", "routing"),
				"arbiter", "arbiter/feed", "arbiter/wire",
			),
			why: "it appends nothing itself",
		},
		"raftnode/internal/fsm": {
			may: append(raftParts("proposal"), "arbiter", "arbiter/feed"),
			why: "it opens no file or connection",
		},
		"raftnode/internal/hello": {
			may: append(raftParts("paths", "raftconf"), "arbiter/wire"),
			why: "it is only a wire format",
		},
		"raftnode/internal/lifecycle": {why: "every part may read it, so it knows none of them"},
		"raftnode/internal/logging":   {why: "it knows nothing of the ledger"},
		"raftnode/internal/membership": {
			may: append(
				raftParts(
					"disk", "engine", "hello", "lifecycle", "logging", "mesh", "nodeconf", "raftconf",
					"reply", "routing",
				),
				"arbiter/wire",
			),
			why: "it changes votes, and never a record",
		},
		"raftnode/internal/mesh": {
			may: append(
				raftParts("hello", "lifecycle", "logging", "nodeconf", "paths", "raftconf", "reply", "routing"),
				"arbiter", "arbiter/wire", "arbiter/rejection",
			),
			why: "it carries requests, and decides no vote",
		},
		"raftnode/internal/mesh/meshtest": {
			may: append(
				raftParts("lifecycle", "mesh", "nodeconf", "paths", "reply", "routing"),
				"arbiter", "arbiter/wire",
			),
			why: "it needs no Raft, disk or socket",
		},
		"raftnode/internal/nodeconf": {why: "it holds only values"},
		"raftnode/internal/raftconf": {why: "it has no state"},
		"raftnode/internal/raftrpc": {
			may: raftParts("disk", "election", "lifecycle", "nodeconf", "raftconf", "replica"),
			why: "it enforces the decisions of others",
		},
		"raftnode/internal/replica": {
			may: append(raftParts("disk", "hello", "lifecycle", "logging", "nodeconf", "raftconf", "reply"), "arbiter"),
			why: "it compares copies, and repairs none",
		},
		"raftnode/internal/routing": {why: "it sends nothing"},
		"raftnode/internal/steering": {
			may: append(
				raftParts(
					"disk", "engine", "hello", "lifecycle", "logging", "mesh", "nodeconf", "raftconf",
					"routing",
				),
				"arbiter", "arbiter/wire",
			),
			why: "it chooses a leader, and leaves the hand-over to engine",
		},
		"raftnode/internal/transport": {
			may: append(
				raftParts("logging", "nodeconf", "paths", "proposal", "raftconf", "tenant"),
				"arbiter/rejection", "internal/network/rawio", "arbiter", "arbiter/wire", "cert",
				"internal/network/limit", "internal/text/printable",
			),
			why: "it doesn't read what follows a greeting",
		},
	},
	modules: []foreign{
		{
			"github.com/hashicorp/raft",
			append(
				raftParts(
					"commit", "disk", "election", "engine", "fsm", "hello", "lifecycle", "logging",
					"membership", "mesh", "raftconf", "raftrpc", "replica", "steering", "transport",
				),
				"raftnode",
			),
			"Raft's types stop at raftnode",
		},
		{"github.com/hashicorp/raft-boltdb", raftParts("disk"), "Raft's types stop at raftnode"},
		{"github.com/hashicorp/go-hclog", raftParts("logging", "raftrpc"), "Raft's types stop at raftnode"},
		{"go.etcd.io/bbolt", raftParts("disk"), "the log's store stops at raftnode"},
		{
			"golang.org/x/sys/unix",
			append(raftParts("transport"), "raftnode"),
			"system calls are the adapters', and the clock is daemon's",
		},
	},
}

// raftParts returns the paths of packages below raftnode/internal.
func raftParts(names ...string) (paths []string) {
	for _, name := range names {
		paths = append(paths, "raftnode/internal/"+name)
	}
	return paths
}
