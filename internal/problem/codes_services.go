package problem

// These are about the items of a group's services. The problem's Device is the item's name.
const (
	ServiceDown    Code = "service-down"
	ServiceStray   Code = "service-stray"
	ServiceStuck   Code = "service-stray-stuck"
	ServiceInvalid Code = "service-invalid"
	ServiceUnknown Code = "service-unknown"
	ServiceAdded   Code = "service-not-started"
	ServicePending Code = "service-change-pending"
	HookPending    Code = "hook-change-pending"
)

// OfServices reports whether the code is one of these.
func (c Code) OfServices() bool {
	switch c {
	case ServiceDown, ServiceStray, ServiceStuck, ServiceInvalid, ServiceUnknown, ServiceAdded, ServicePending, HookPending:
		return true
	}
	return false
}
