package postgres

import (
	"context"
	"fmt"
	"os"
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

// check returns everything that prevents a copy and what to do, or nil. After the copy has begun it
// would be too late: the present data may be a healthy replica.
func (cc *copyPreflight) check() error {
	var all []string
	if !cc.copiesConfig() {
		ctx, cancel := context.WithTimeout(context.Background(), service.ConnectTimeout)
		defer cancel()
		checkOnly := func(file, _ string, _ os.FileMode) error { return cc.data.CanWrite(file) }
		if _, err := cc.access.writeRules(ctx, checkOnly); err != nil {
			all = append(all, err.Error())
		}
		// If the server does not answer, no healthy replica is lost.
		if err := cc.validator.connectAndExpectStart(ctx); err != nil {
			all = append(all, err.Error())
		}
	}
	if err := cc.data.CheckSpaceForCopy(cc.disks.current().paths()...); err != nil {
		// An emptied directory has no links, see makeRoom. Without the plan, the WAL would go to
		// the disk of the data.
		_ = cc.disks.writePlan(cc.disks.current())
		all = append(all, fmt.Sprintf("%v. %s", err, cc.manualCopyAdvice()))
	}
	return service.ErrorOf(all)
}

// manualCopyAdvice returns how an operator gets a copy if the present data cannot be kept aside.
func (cc *copyPreflight) manualCopyAdvice() string {
	dirs := append([]string{cc.data.Path}, cc.disks.current().paths()...)
	return fmt.Sprintf("To copy the data without keeping these: run systemctl stop murakumo %s, empty %s, and run systemctl start murakumo",
		cc.install.unit, strings.Join(dirs, ", "))
}

// copiesConfig reports whether a copy brings the primary's configuration, because the configuration
// is in the data directory.
func (cc *copyPreflight) copiesConfig() bool { return cc.install.config == cc.data.Path }

// needsCopy returns [database.ErrNeedsCopy] with a reason. If a copy would fail, or fill the disk,
// it returns what a person has to do first instead.
func (cc *copyPreflight) needsCopy(reason error) error {
	if obstacle := cc.check(); obstacle != nil {
		return fmt.Errorf("%v, because %w; %w", database.ErrNeedsCopy, reason, obstacle)
	}
	return fmt.Errorf("%w, because %w", database.ErrNeedsCopy, reason)
}
