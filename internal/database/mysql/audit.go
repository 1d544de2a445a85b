package mysql

import (
	"context"
	"path/filepath"

	"murakumo/internal/database/audit"
	"murakumo/internal/database/datadir"
)

// RefuseAdoption returns what the audit holds against the first adoption of the data, or nil. Data
// with the daemon's schema were adopted before: they are a backup, and no audit delays a restore.
func (s *Server) RefuseAdoption(ctx context.Context) error {
	if datadir.Exists(filepath.Join(s.DataDir, "murakumo")) {
		return nil
	}
	return s.connector.audited().RefuseAdoption(ctx)
}

// audited returns the server of this host for package audit.
func (cn *connector) audited() audit.Server {
	return audit.Server{Product: choose(cn.install.maria, audit.MariaDB, audit.MySQL), Ask: cn.askForAudit}
}

func (cn *connector) askForAudit(ctx context.Context, query audit.Query) ([]audit.Row, error) {
	c, err := cn.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.close()
	_, rows, err := c.query(ctx, template(query.SQL))
	all := make([]audit.Row, len(rows))
	for i, row := range rows {
		copy(all[i][:], row)
	}
	return all, err
}
