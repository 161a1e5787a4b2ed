package service

// Finding is what a check of a [Spec] against this node has found, without starting anything.
// A failure that may pass, such as a time-out, never refuses.
type Finding struct {
	Refuses bool   // the item can't work like this; otherwise the finding is a warning
	Key     string // below the item's kind, such as "device" or "options.vgname"; "" for the item
	What    string
	Remedy  string
	// Missing says that this node lacks something that may still come, such as a package. That is an
	// error only on a member, and its daemon leaves it to [Item.Inspect].
	Missing bool
}
