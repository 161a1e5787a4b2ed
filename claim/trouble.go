package claim

// trouble says why a promotion failed.
func (e Promoted) trouble() string {
	if e.Database {
		return "the database server was not opened: " + e.Err.Error()
	}
	return "the promote hook failed: " + e.Err.Error()
}

// trouble says why a demotion failed, or is "".
func (e Demoted) trouble() string {
	switch {
	case e.Err == nil:
		return ""
	case e.Database:
		return "the database server was not closed: " + e.Err.Error()
	}
	return "the demote hook failed: " + e.Err.Error()
}

// retry says what follows a demotion that failed.
func (e Demoted) retry() string {
	if e.Database {
		return "trying again to close it"
	}
	return "retrying the demote hook"
}
