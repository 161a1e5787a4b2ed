package replay

// The overlay replaces this file with seededSwitch.

const seeded = false

func begin(uint64) {}

func end() {}
