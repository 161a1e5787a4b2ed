package dbstate

// Job is running work that would have to begin again if its server stopped or changed its role.
// It has no statement and no table's name, because it reaches the ledger.
type Job struct {
	Kind JobKind `json:"kind"`
	// Tool names the program or the kind of statement, such as "pg_dump". It is "" if unknown.
	Tool string `json:"tool,omitempty"`
	// Session is for people, such as "session 17 of app@10.0.0.7". It is "" if unknown.
	Session string `json:"session,omitempty"`
	// UsesReplicas says that the tool also connects to the replicas, and may fail without one.
	UsesReplicas bool `json:"uses_replicas,omitempty"`
}

// JobKind is what a job does.
type JobKind string

// The kinds of jobs.
const (
	BackupJob       JobKind = "backup"
	DumpJob         JobKind = "dump"
	SchemaChangeJob JobKind = "schema change"
)

// AddJob appends a job, unless the list has another session of the same kind and tool.
func AddJob(jobs []Job, job Job) []Job {
	for _, listed := range jobs {
		if listed.Kind == job.Kind && listed.Tool == job.Tool {
			return jobs
		}
	}
	return append(jobs, job)
}
