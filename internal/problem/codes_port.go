package problem

// These are found at the port on which members ask each other for promises.
const (
	FailsafeNotServed Code = "failsafe-not-served"
	HeirUnreachable   Code = "heir-unreachable"
)
