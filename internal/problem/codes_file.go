package problem

// These are about the configuration file, and about what it names on a machine.
const (
	FileMistake      Code = "file-mistake"
	FileDoubtful     Code = "file-doubtful"
	FileCannotReload Code = "file-cannot-reload"
	PathUnusable     Code = "path-unusable"
	PathExposed      Code = "path-exposed"
	ProgramCannotRun Code = "program-cannot-run"
	UserMissing      Code = "user-missing"
	InterfaceMissing Code = "interface-missing"
	RunDirUnwritable Code = "run-directory-unwritable"
	StartWouldFail   Code = "start-would-fail"
)
