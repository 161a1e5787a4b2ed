package claim

// trouble is something that went wrong on this node. Reasons end with it until it is mended.
type trouble struct {
	what     string
	ofDemote bool // a demotion that succeeds mends it
}

func kernelTrouble(err error) trouble { return trouble{what: "kernel error: " + err.Error()} }

// trouble says why a promotion failed.
func (e Promoted) trouble() trouble {
	if e.Item {
		return trouble{what: e.failure().Past()}
	}
	if e.Database {
		return trouble{what: "promoting the database server failed: " + e.Err.Error()}
	}
	return trouble{what: "the promote hook failed: " + e.Err.Error()}
}

// trouble says why a demotion failed.
func (e Demoted) trouble() trouble {
	if e.Item {
		return trouble{what: e.failure().Past(), ofDemote: true}
	}
	if e.Database {
		return trouble{what: "demoting the database server failed: " + e.Err.Error(), ofDemote: true}
	}
	return trouble{what: "the demote hook failed: " + e.Err.Error(), ofDemote: true}
}

// retry says what follows a demotion that failed.
func (e Demoted) retry() string {
	if e.Item {
		return "retrying the stop"
	}
	if e.Database {
		return "retrying the demotion"
	}
	return "retrying the demote hook"
}
