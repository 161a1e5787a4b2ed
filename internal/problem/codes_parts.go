package problem

// These are found by the parts that run beside the daemon.
const (
	CertificateEnding     Code = "certificate-ending"
	CertificateInvalid    Code = "certificate-invalid"
	CertificateUnusable   Code = "certificate-unusable"
	NotificationFailed    Code = "notification-failed"
	LogNotWritten         Code = "log-not-written"
	CheckStale            Code = "check-stale"
	MetricsNotServed      Code = "metrics-not-served"
	CopiesNotServed       Code = "copies-not-served"
	PartMissing           Code = "part-missing"
	VirtualServerNoQuorum Code = "virtual-server-no-quorum"
	RealServerDown        Code = "real-server-down"
	ServiceDraining       Code = "service-draining"
	BalancingFailed       Code = "balancing-failed"
)
