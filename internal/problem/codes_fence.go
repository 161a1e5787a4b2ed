package problem

// These are why a fence device proved nothing, in a fence or in a check.
const (
	FenceCalledOff      Code = "fence-called-off"
	FenceLoginRefused   Code = "fence-login-refused"
	FenceUntrusted      Code = "fence-untrusted"
	FenceNoCipher       Code = "fence-no-cipher"
	FenceNoSession      Code = "fence-no-session"
	FenceOtherMachine   Code = "fence-other-machine"
	FenceFalseOff       Code = "fence-false-off"
	FenceMayGuess       Code = "fence-may-guess"
	FenceStarting       Code = "fence-device-starting"
	FenceUnusable       Code = "fence-device-unusable"
	FenceLocked         Code = "fence-machine-locked"
	FenceProgramFailed  Code = "fence-program-failed"
	FenceRequestRefused Code = "fence-request-refused"
	FenceStillOn        Code = "fence-still-on"
	FenceUnclear        Code = "fence-answer-unclear"
	FenceNotSent        Code = "fence-not-sent"
	FenceNoAnswer       Code = "fence-no-answer"
	FenceDeviceError    Code = "fence-device-error"
	FenceNoResult       Code = "fence-no-result"
)
