package mysql

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"murakumo/internal/database/datadir"
)

// This file recognises a restored backup. The daemon must neither replace it nor follow with it, because an operator has just restored it.

// isRestored reports whether the data are a backup that nobody has chosen. All data of a database have its identity in a file, and no
// backup program copies that. It copies the schema murakumo, or leaves a file or a folder of its own.
func (s *Server) isRestored() bool {
	return !datadir.Exists(s.systemFile()) && slices.ContainsFunc([]string{"murakumo", "mariadb_backup_info", "xtrabackup_info", "#clone"}, func(name string) bool {
		return datadir.Exists(filepath.Join(s.DataDir, name))
	})
}

// Choose makes a restored backup the data of the database, for an operator. system identifies these; "": nobody has chosen any before.
func (s *Server) Choose(ctx context.Context, system string) error {
	if !s.isRestored() {
		return nil
	}
	if _, running := s.process(); !running {
		return fmt.Errorf("the restored backup does not run: start %s, look at the data, and run this command again", s.home.brand())
	}
	if err := s.Ready(ctx); err != nil { // it may have no log yet
		return err
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	if r, err := c.replication(ctx); err != nil {
		return err
	} else if r != nil { // it was made on a replica, whose relay log it lacks
		if err := c.exec(ctx, "STOP REPLICA", "RESET REPLICA ALL"); err != nil {
			return err
		}
	}
	if system == "" {
		system = s.system()
	}
	if err := errors.Join(s.beginCopy(ctx, c), s.files.ForgetCopy()); err != nil { // a server with an identity needs the log of its data
		return err
	}
	return s.keepSystem(system)
}
