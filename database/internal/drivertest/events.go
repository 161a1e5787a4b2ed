package drivertest

import "strings"

// ForeignEvent is a scheduled event in the schema shop, made in a session with another character set.
type ForeignEvent struct {
	Charset string
	Sent    string // its name in that character set
	Name    string // and in UTF-8
}

// ForeignEvents have names whose bytes mean something else in another character set. The second byte
// of the Japanese ones is a backtick and a backslash.
var ForeignEvents = []ForeignEvent{
	{"latin1", "aufr\xe4umen", "aufräumen"},
	{"gbk", "\xd6\xd0", "中"},
	{"sjis", "\x83\x60", "チ"},
	{"cp932", "\x95\x5c", "表"},
	{"utf8mb4", "Z`` DISABLE -- ?é", "Z` DISABLE -- ?é"},
}

// Create returns the statements that make the event, with a definer. Its body has its name as a text.
func (e ForeignEvent) Create(definer string) []string {
	return []string{"SET NAMES " + e.Charset,
		"CREATE DEFINER = " + definer + " EVENT shop.`" + e.Sent + "` ON SCHEDULE EVERY 1 DAY DO DO '" + e.Sent + "'",
		"SET NAMES utf8mb4 COLLATE utf8mb4_general_ci"}
}

// Enabled is a query for the number of enabled events with this name, character set and definer.
func (e ForeignEvent) Enabled(definer string) string {
	return "SELECT COUNT(*) FROM information_schema.events WHERE status = 'ENABLED' AND BINARY event_name = '" + e.Name +
		"' AND character_set_client = '" + e.Charset + "' AND definer = '" + strings.ReplaceAll(definer, "`", "") + "'"
}
