package service

// Finding is what a check of a [Spec] against this node has found, without starting anything.
type Finding struct {
	Refuses bool   // the item can't work like this; otherwise the finding is a warning
	Key     string // below the item's kind, such as "device" or "options.vgname"; "" for the item
	What    string
	Remedy  string
}
