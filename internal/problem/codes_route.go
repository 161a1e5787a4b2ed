package problem

// RouteWaiting is an optional route that the kernel refuses while its group is up.
const RouteWaiting Code = "route-waiting"
