package problem

// These are only causes of a verdict.
const (
	OnlyMember         Code = "only-member"
	UnderWay           Code = "under-way"
	NotHeardYet        Code = "not-heard-yet"
	FencePathUnchecked Code = "fence-path-unchecked"
	VRRPUnknown        Code = "vrrp-unknown"
)
