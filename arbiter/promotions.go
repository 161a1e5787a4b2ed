package arbiter

import (
	"encoding/json"
	"slices"
)

// withPromotions is the version of the ledger that brought [Data.Promotions].
const withPromotions = 6

// The list keeps at most so many promotions. Beyond the newest one it has at most so many bytes.
const (
	MaxPromotions     = 8
	maxPromotionBytes = 4096
)

// Promotion says that a synchronous standby took over from a primary at a position in the log.
// Whatever that primary had sent to a replica beyond the position was never acknowledged.
type Promotion struct {
	Previous string `json:"previous"`
	Position string `json:"position"`
}

// PastPromotions returns the last promotions, newest first. A replica that was down during some of
// them needs them to explain its errant transactions. The list begins anew when an operator names
// the primary or attaches the database, because errant transactions may have been acknowledged then.
func (d Data) PastPromotions() []Promotion {
	var all []Promotion
	if json.Unmarshal([]byte(d.Promotions), &all) != nil {
		return nil
	}
	return all
}

func (d Data) withPromotion(p Promotion) Data {
	all := slices.Insert(d.PastPromotions(), 0, p)
	for n := min(len(all), MaxPromotions); ; n-- {
		text, _ := json.Marshal(all[:n]) // strings can't fail
		if n == 1 || len(text) <= maxPromotionBytes {
			d.Promotions = string(text)
			return d
		}
	}
}
