package rules

// arbiterArea covers the folder arbiter.
var arbiterArea = area{
	rows: map[string]row{
		"arbiter": {why: "it is pure: the ledger as values"},
		"test/kit/arbitertest": {
			may: []string{"arbiter", "arbiter/resend", "internal/host/sleep"},
			why: "one suite for every backend knows none of them",
		},
		"arbiter/etcd": {
			may: []string{
				"arbiter", "arbiter/feed", "durable", "arbiter/batch", "internal/host/input",
				"internal/host/sleep",
			},
			why: adapter,
		},
		"arbiter/feed": {may: []string{"arbiter"}, why: "every backend shows its newest record by it"},
		"arbiter/remote": {
			may: []string{"arbiter", "arbiter/feed", "cert", "durable", "arbiter/wire", "arbiter/rejection"},
			why: adapter + "; Raft runs elsewhere",
		},
		"arbiter/wire": {
			may: []string{"arbiter", "arbiter/resend"},
			why: "it carries the ledger's words between nodes, and knows neither Raft nor who may say what",
		},
	},
	modules: []foreign{
		{"go.etcd.io/etcd", []string{"arbiter/etcd"}, "etcd's types stop at arbiter/etcd"},
		{"go.uber.org/zap", []string{"arbiter/etcd"}, "etcd's logger stops at arbiter/etcd"},
		{"github.com/anishathalye/porcupine", []string{"test/kit/arbitertest"}, "the judge of histories is the suite's"},
		{"google.golang.org/grpc", []string{"arbiter/etcd"}, "etcd's transport stops at arbiter/etcd"},
		{"github.com/google/go-cmp", []string{"test/kit/arbitertest"}, "it compares in tests"},
	},
}
