package postgres

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
)

// copyPreflight finds what would make a copy fail, before any data are touched.
type copyPreflight struct {
	install   *installation
	data      *dataDir
	validator *configValidator
	access    *accessRules
	disks     *diskLayout
}

// check returns all that stands in the way of a copy, and what to do, nil if nothing does. Afterwards it would be too late: the present data may be
// those of a good replica.
func (cc *copyPreflight) check() error {
	var all []string
	if !cc.copiesConfig() {
		ctx, cancel := context.WithTimeout(context.Background(), service.ConnectTime)
		defer cancel()
		if _, err := cc.access.writeRules(ctx, func(file, _ string, _ os.FileMode) error { return cc.data.CanWrite(file) }); err != nil {
			all = append(all, err.Error())
		}
		if err := cc.validator.connectAndExpectStart(ctx); err != nil { // if it does not answer, no good replica is lost
			all = append(all, err.Error())
		}
	}
	if err := cc.data.CanKeep(slices.Sorted(maps.Values(cc.disks.current()))...); err != nil {
		_ = cc.disks.writePlan(cc.disks.current()) // an empty folder has no links: see makeRoom. Without the plan, the log is on the disk of the data
		all = append(all, fmt.Sprintf("%v. %s", err, cc.manualCopyAdvice()))
	}
	return service.ErrorOf(all)
}

// manualCopyAdvice returns how an operator copies the data if the present ones cannot be kept aside.
func (cc *copyPreflight) manualCopyAdvice() string {
	return fmt.Sprintf("To copy the data without keeping these: run systemctl stop murakumo %s, empty %s, and run systemctl start murakumo",
		cc.install.unit, strings.Join(append([]string{cc.data.Path}, slices.Sorted(maps.Values(cc.disks.current()))...), ", "))
}

// copiesConfig reports whether a copy brings the configuration of the primary with it, because that is among the data.
func (cc *copyPreflight) copiesConfig() bool { return cc.install.config == cc.data.Path }

// needsCopy returns [database.ErrHopeless] with a reason. If a copy would fail, or fill the disk, it returns what a person has to do first instead.
func (cc *copyPreflight) needsCopy(reason error) error {
	if obstacle := cc.check(); obstacle != nil {
		return fmt.Errorf("%v, because %w; %w", database.ErrNeedsCopy, reason, obstacle)
	}
	return fmt.Errorf("%w, because %w", database.ErrNeedsCopy, reason)
}
