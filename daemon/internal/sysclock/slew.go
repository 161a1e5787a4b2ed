package sysclock

import (
	"math"

	"golang.org/x/sys/unix"
)

// nominalTick is the length of an unslewed tick in microseconds: USER_HZ is 100.
const nominalTick = 10_000

// Bits of adjtimex(2): the unit of the offset, and the phase-locked loop that works it off.
const (
	statusPLL  = 0x0001
	statusNano = 0x2000
	shiftPLL   = 2 // of include/linux/timex.h
)

// slewOf computes from the values of adjtimex(2) how fast the kernel's time leaves its raw clock.
// It adds the tick, the frequency in 2^-16 ppm, and the part of the remaining offset that the loop
// works off in a second (second_overflow in kernel/time/ntp.c).
func slewOf(tick, freq, offset, constant int64, status int32) float64 {
	rate := float64(tick-nominalTick)/nominalTick + float64(freq)/(1<<16)/1e6
	if status&statusPLL == 0 || offset == 0 {
		return rate
	}
	unit := 1e-6
	if status&statusNano != 0 {
		unit = 1e-9
	}
	return rate + math.Copysign(math.Abs(float64(offset))*unit/math.Exp2(shiftPLL+float64(constant)), float64(offset))
}

// Slew is how far the rate of the kernel's timers is from that of its raw clock, in either
// direction. It is a fraction: 0.01 is 1 %. See adjtimex(2).
func Slew() (float64, error) {
	var t unix.Timex // Modes is 0: nothing is set
	if _, err := unix.Adjtimex(&t); err != nil {
		return 0, err
	}
	return slewOf(int64(t.Tick), int64(t.Freq), int64(t.Offset), int64(t.Constant), t.Status), nil
}
