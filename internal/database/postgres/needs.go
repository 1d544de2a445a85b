package postgres

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"murakumo/internal/database/dbreport"
)

// This file finds what the databases need of their host: locales, collations and libraries. A replica
// applies the WAL without them, so only clients would notice, after a takeover.

// needsSurvey finds what the databases need of their host.
type needsSurvey struct {
	local *localConnector

	mu     sync.Mutex       // guards visits, and is held while they are made
	visits map[string]visit // the last visit of each database, by name
}

// databasesQuery returns the databases with their locales.
const databasesQuery = `SELECT coalesce(json_agg(json_build_object('name', datname, 'locales', ARRAY[datcollate::text, datctype::text]) ORDER BY oid), '[]')::text
 FROM pg_database WHERE ` + allowsSessions

// librariesQuery returns for each library that a database loads whether this host has the file. These
// are the libraries of functions in C, the output plugins of slots, and what the settings of roles and
// databases load into each session.
const librariesQuery = `SELECT coalesce(json_object_agg(library, EXISTS (
  SELECT FROM unnest(string_to_array(current_setting('dynamic_library_path'), ':') || '{$libdir,""}'::text[]) AS folder, unnest('{"",.so}'::text[]) AS ending
  WHERE (pg_stat_file(concat(replace(folder, '$libdir', installed), '/', library, ending), true)).size IS NOT NULL)), '{}')::text
 FROM (SELECT DISTINCT replace(file, '$libdir/', '') AS library FROM (SELECT probin AS file FROM pg_proc
   UNION ALL SELECT plugin::text FROM pg_replication_slots WHERE database = current_database() AND NOT temporary
   UNION ALL SELECT btrim(entry, ' "') FROM pg_db_role_setting, unnest(setconfig) AS line,
    unnest(string_to_array(substring(line FROM '^session_preload_libraries=(.*)'), ',')) AS entry) AS files WHERE file <> '') AS used,
  (SELECT setting AS installed FROM pg_config WHERE name = 'PKGLIBDIR') AS config`

// collationsQuery returns the collations in use, with the version that this host has. The column
// for ICU locales has had three names. Before PostgreSQL 15, a database has no collation version.
const collationsQuery = `SELECT coalesce(json_agg(json_build_object('name', name, 'system', system, 'version', version)), '[]')::text FROM (
 SELECT coalesce(to_jsonb(c) ->> 'colllocale', to_jsonb(c) ->> 'colliculocale', collcollate) AS name, collprovider = 'c' AS system, pg_collation_actual_version(oid) AS version
 FROM pg_collation AS c WHERE collprovider <> 'd' AND (oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)
  OR collprovider = 'c' AND collcollate = (SELECT replace(datcollate, 'UTF-8', 'utf8') FROM pg_database WHERE datname = current_database()))
 %s) AS used`

const defaultCollation = `UNION ALL SELECT coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale', datcollate), datlocprovider = 'c', pg_database_collation_actual_version(oid)
 FROM pg_database AS d WHERE datname = current_database()`

type visit struct {
	at, found  time.Time // the last attempt, and the last one that has worked
	has        map[string]bool
	collations map[string]string
}

const (
	// maxVisits is how many databases one examination logs in to, and visitTimeout is how long that
	// may take. The next examination continues with the remaining databases.
	maxVisits    = 8
	visitTimeout = time.Second
	// maxNeeds bounds the messages between hosts.
	maxNeeds = 200
)

// isPlain reports whether a name or a version may leave this host. Some are untrusted input from
// the owners of databases.
var isPlain = regexp.MustCompile(`^[\w./@+=-]{1,100}$`).MatchString

// addTo adds what the databases need, as far as it is known.
func (ns *needsSurvey) addTo(ctx context.Context, c *session, x *dbreport.Examination) error {
	type entry struct {
		Name    string
		Locales []string
	}
	var databases []entry
	if err := c.decode(ctx, databasesQuery, &databases); err != nil {
		return fmt.Errorf("list the databases: %w", err)
	}
	ns.mu.Lock()
	defer ns.mu.Unlock()
	last, next := ns.visits, map[string]visit{}
	slices.SortStableFunc(databases, func(a, b entry) int { return last[a.Name].at.Compare(last[b.Name].at) })
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	for i, d := range databases {
		next[d.Name] = last[d.Name]
		if i < maxVisits && ctx.Err() == nil {
			next[d.Name] = ns.visit(ctx, d.Name, d.Locales, last[d.Name])
		}
	}
	x.Has = map[string]bool{}
	x.Collations = map[string]string{}
	// All visits describe the same host, so a later visit corrects an earlier one.
	oldestFirst := func(a, b visit) int { return a.found.Compare(b.found) }
	for _, v := range slices.SortedFunc(maps.Values(next), oldestFirst) {
		if len(x.Has)+len(x.Collations) < maxNeeds {
			maps.Copy(x.Has, v.has)
			maps.Copy(x.Collations, v.collations)
		}
	}
	ns.visits = next
	return nil
}

// visit finds what one database needs. If that fails, the result of the last visit stays.
func (ns *needsSurvey) visit(ctx context.Context, name string, locales []string, last visit) visit {
	now := time.Now()
	v := visit{
		at:         now,
		found:      now,
		has:        map[string]bool{},
		collations: map[string]string{},
	}
	last.at = now
	var libraries map[string]bool
	var collations []struct {
		Name, Version string
		System        bool // it is a locale of the C library
	}
	c, refused := ns.local.connectTo(ctx, name, forControl)
	if refused == nil {
		own := ""
		if c.is(ctx, "current_setting('server_version_num')::int >= 150000") {
			own = defaultCollation
		}
		err := c.decode(ctx, librariesQuery, &libraries)
		if err == nil {
			err = c.decode(ctx, fmt.Sprintf(collationsQuery, own), &collations)
		}
		if err != nil {
			c.close()
			return last
		}
	} else {
		c, _ = ns.local.connect(ctx) // a missing locale prevents the login
		if c == nil {
			return last
		}
	}
	defer c.close()
	for library, has := range libraries {
		if isPlain(library) && len(v.has) < maxNeeds {
			v.has[libraryNeed(library)] = has
		}
	}
	for _, collation := range collations[:min(len(collations), maxNeeds)] {
		if collation.System {
			locales = append(locales, collation.Name)
		}
		if isPlain(collation.Name) && isPlain(collation.Version) {
			v.collations[collation.Name] = collation.Version
		}
	}
	for _, locale := range slices.Compact(locales) {
		if !isPlain(locale) {
			continue
		}
		// The server accepts only a locale that it can load.
		_, err := c.row(ctx, suppressErrorLog+"SET lc_time = "+quote(locale))
		if c.lost(err) != nil || ctx.Err() != nil {
			return last
		}
		v.has["the locale "+locale] = err == nil
	}
	return v
}
