package mysql

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// copyPreflight finds out what would stop a copy, while the current data are still there.
type copyPreflight struct {
	opts      *Options
	dir       *datadir.Dir
	install   *installation
	binlog    *binlog
	process   *process
	connector *connector
}

// stepTimeout is how long either side of a copy may take for a step that transfers no data.
const stepTimeout = 10 * time.Second

// canReplaceData returns everything on this host that keeps a copy from replacing the current data,
// or nil.
func (pf *copyPreflight) canReplaceData() error {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	obstacles := pf.obstacles(ctx)
	var others []string
	rest := ""
	if log := pf.binlog.externalPath(); log != "" { // it is kept, too
		others = logFiles(pf.install.owner, log) // only the log's own files
		rest = fmt.Sprintf(", delete %s.*", log)
	}
	if err := pf.dir.CheckSpaceForCopy(others...); err != nil {
		obstacles = append(obstacles, fmt.Sprintf("%v. To copy the data without keeping these: "+
			"run systemctl stop murakumo %s, empty %s%s, and run systemctl start murakumo",
			err, pf.process.unit(), pf.opts.DataDir, rest))
	}
	return service.ErrorOf(obstacles)
}

// canBegin returns why a copy from a source would fail, or nil.
func (pf *copyPreflight) canBegin(ctx context.Context, from database.Source) error {
	obstacles := pf.obstacles(ctx)
	if err := pf.canReceive(ctx, from); err != nil { // a firewall or a wrong key must not cost the current data
		obstacles = append(obstacles, err.Error())
	}
	return service.ErrorOf(obstacles)
}

// obstacles returns what on this host would stop any copy.
func (pf *copyPreflight) obstacles(ctx context.Context) (all []string) {
	if why := pf.install.unreadableReason(); why != "" {
		all = append(all, why)
	} else if _, err := inspectInstallation(ctx, pf.opts.DataDir, pf.install.program, pf.install.defaultsFile); err != nil {
		all = append(all, err.Error())
	}
	canWriteOptions := func() error { return pf.dir.CanWrite(pf.install.optionFile) }
	if err := pf.install.owner.In(pf.install.includer, canWriteOptions); err != nil {
		all = append(all, fmt.Sprintf("make %s start as a replica: %v", pf.install.productName(), err))
	}
	if log := pf.binlog.externalPath(); log != "" {
		if err := pf.binlog.canWrite(log); err != nil {
			all = append(all, fmt.Sprintf("%s cannot write its binary log in %s: "+
				"mount its disk, or run chown %s there: %v",
				pf.install.productName(), filepath.Dir(log), pf.install.owner.Name, err))
		}
	}
	hasTool := func(name string) bool { return datadir.Exists(pf.install.toolPath(name)) }
	if pf.install.maria && !(hasTool("mariadb-backup") && hasTool("mbstream")) {
		all = append(all, "mariadb-backup is missing: install its package")
	}
	return all
}

// needsCopy returns what is wrong with the data as a [database.ErrNeedsCopy], or as a plain error
// if no copy can replace them now.
func (pf *copyPreflight) needsCopy(ctx context.Context, from database.Source, wrong error) error {
	err := pf.canReplaceData()
	if err == nil {
		err = pf.awaitDonor(ctx, from)
	}
	if err != nil {
		return fmt.Errorf("%w; copy the data of %v: %w", wrong, from.Host, err)
	}
	return fmt.Errorf("%w: %w", database.ErrNeedsCopy, wrong)
}

// awaitDonor waits while the primary's port is closed, because its daemon may be restarting. It
// returns why the primary cannot send its data, or nil.
func (pf *copyPreflight) awaitDonor(ctx context.Context, from database.Source) (err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	_ = service.Until(ctx, "the port is open", func() (bool, error) { // err has the reason
		err = pf.canReceive(ctx, from)
		return !errors.Is(err, syscall.ECONNREFUSED), nil
	})
	return err
}

// canReceive returns why the primary cannot send its data, or nil if it accepts this host.
func (pf *copyPreflight) canReceive(ctx context.Context, from database.Source) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if !pf.install.maria {
		there, err := pf.connector.peerVersion(ctx, from, pf.connector.replicationPassword()) // as the copy does
		if err != nil {
			return err
		}
		here, err := pf.install.output(ctx, "--version")
		if err == nil {
			err = canClone(here, there)
		}
		return err
	}
	conn, err := dialDonor(ctx, pf.opts, from, probeProtocol)
	if err == nil {
		_ = conn.Close() // the donor may have closed it first
	}
	return err
}

// releaseSeries matches the major and minor number of a version.
var releaseSeries = regexp.MustCompile(`\d+\.\d+`)

// canClone returns an error if MySQL refuses to clone between these versions. MySQL would notice
// that only after the current data were moved aside.
func canClone(here, there string) error {
	here, there = releaseSeries.FindString(here), releaseSeries.FindString(there)
	if here != there {
		return fmt.Errorf("MySQL copies no data from version %s to version %s: use the same version on both hosts",
			there, here)
	}
	return nil
}
