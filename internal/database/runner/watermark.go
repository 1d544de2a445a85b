package runner

import (
	"reflect"
	"time"

	"murakumo/internal/database/rules"
)

// watermarkInterval is the least time between two stored watermarks that differ only in how far
// transactions are confirmed.
const watermarkInterval = time.Second

// storedWatermark is what StoreWatermark has last received.
type storedWatermark struct {
	systemID  string
	watermark rules.Watermark
	at        time.Time
}

// storeWatermark passes a watermark that has changed to StoreWatermark.
func (r *Runner) storeWatermark(data rules.DataState) {
	if r.StoreWatermark == nil {
		return
	}
	before := r.stored.watermark
	if time.Since(r.stored.at) < watermarkInterval {
		before.Confirmed = data.Watermark.Confirmed
	}
	if data.SystemID == r.stored.systemID && reflect.DeepEqual(before, data.Watermark) {
		return
	}
	r.stored = storedWatermark{systemID: data.SystemID, watermark: data.Watermark, at: time.Now()}
	r.StoreWatermark(data.SystemID, data.Watermark)
}
