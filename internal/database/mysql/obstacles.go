package mysql

import (
	"context"
	"fmt"
	"path/filepath"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// This file finds out what would stop a copy, while the present data are still there.

// CanCopy returns why a copy cannot replace the present data, and all that has to be changed first, nil if it can.
func (s *Server) CanCopy() error {
	ctx, cancel := context.WithTimeout(context.Background(), serverTime)
	defer cancel()
	obstacles := s.obstacles(ctx)
	var others []string
	rest := ""
	if log := s.logElsewhere(); log != "" { // it is kept, too
		others = numbered(s.home.owner, log) // not what else is there
		rest = fmt.Sprintf(", delete %s.*", log)
	}
	if err := s.files.CanKeep(others...); err != nil {
		obstacles = append(obstacles, fmt.Sprintf("%v. To copy the data without keeping these: run systemctl stop murakumo %s, empty %s%s, and run systemctl start murakumo", err, s.unit(), s.DataDir, rest))
	}
	return service.ErrorOf(obstacles)
}

// canBegin returns why a copy would fail, nil if nothing speaks against it.
func (s *Server) canBegin(ctx context.Context, from database.Source) error {
	obstacles := s.obstacles(ctx)
	if err := s.canReceive(ctx, from); err != nil { // a firewall or another key must not cost the present data
		obstacles = append(obstacles, err.Error())
	}
	return service.ErrorOf(obstacles)
}

// obstacles returns what on this host would stop any copy.
func (s *Server) obstacles(ctx context.Context) (all []string) {
	if why := s.home.closed(); why != "" {
		all = append(all, why)
	} else if _, err := examineHome(ctx, s.DataDir, s.home.program, s.home.defaults); err != nil {
		all = append(all, err.Error())
	}
	if err := s.home.owner.In(s.home.includer, func() error { return s.files.CanWrite(s.home.options) }); err != nil {
		all = append(all, fmt.Sprintf("make %s start as a replica: %v", s.home.brand(), err))
	}
	if log := s.logElsewhere(); log != "" {
		if err := s.canWriteLog(log); err != nil {
			all = append(all, fmt.Sprintf("%s cannot write its binary log in %s: mount its disk, or run chown %s there: %v", s.home.brand(), filepath.Dir(log), s.home.owner.Name, err))
		}
	}
	if s.home.maria && !(datadir.Exists(s.home.beside("mariadb-backup")) && datadir.Exists(s.home.beside("mbstream"))) {
		all = append(all, "mariadb-backup is missing: install its package")
	}
	return all
}

// canWriteLog returns why the server cannot write a binary log. Root does not try it: the owner of the data chooses the path.
func (s *Server) canWriteLog(log string) error {
	return s.home.owner.Do(func() error { return s.files.CanWrite(log) })
}
