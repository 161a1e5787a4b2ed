package signals

// MariaDBOptions are the lines of an option file that make MariaDB show what a reading needs, at the
// least cost. The first four are needed. The others leave out SELECTs and everything but statements.
// The prefix loose lets a server start that lacks an option.
func MariaDBOptions() (lines []string) {
	for _, option := range []string{
		"=ON",
		"_consumer_events_statements_current=ON",
		"_consumer_events_statements_history=ON",
		"_consumer_events_statements_history_long=ON",

		"_events_statements_history_long_size=300",
		"_digests_size=2000",
		"_instrument=statement/sql/select=OFF",
		"_instrument=statement/sql/show%=OFF",
		"_instrument=statement/com/Ping=OFF",
		"_instrument=idle=OFF",
		"_instrument=wait/%=OFF",
		"_accounts_size=0",
		"_hosts_size=0",
		"_max_table_instances=0",
		"_max_table_handles=0",
		"_max_cond_classes=0",
		"_max_file_classes=0",
		"_max_memory_classes=0",
		"_max_mutex_classes=0",
		"_max_rwlock_classes=0",
		"_max_stage_classes=0",
	} {
		lines = append(lines, "loose_performance_schema"+option)
	}
	return lines
}
