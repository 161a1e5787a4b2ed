package problem

// These are found at the port on which members ask each other for promises.
const (
	FailsafeNotServed    Code = "failsafe-not-served"
	SuccessorUnreachable Code = "heir-unreachable"
)

// These concern a group's node_port.
const (
	NodePortTaken      Code = "node-port-taken"
	NodePortUnserved   Code = "node-port-unserved"
	NodePortUnfiltered Code = "node-port-unfiltered"
)
