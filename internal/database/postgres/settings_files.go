package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/database/dbreport"
)

// This file asks PostgreSQL for the content of its configuration files.

// filesQuery returns the lines of the configuration in their order, and the defaults of the limits.
// A name counts if it belongs to the server or to an extension: any other word can be a secret.
var filesQuery = `SELECT coalesce(json_agg(json_build_object('name', lower(f.name), 'value', f.setting, 'file', f.sourcefile,
  'typed', coalesce(s.vartype <> 'string', false)) ORDER BY f.seqno) FILTER (WHERE s.name IS NOT NULL OR f.name LIKE '%.%'), '[]')::text,
 coalesce(bool_or(f.name IS NULL), false)::text,
 (SELECT json_object_agg(name, boot_val) FROM pg_settings WHERE name = ANY ('{` + strings.Join(limits, ",") + `}'))::text
 FROM pg_file_settings AS f LEFT JOIN pg_settings AS s ON lower(s.name) = lower(f.name)`

// configFiles is the content of the configuration files.
type configFiles struct {
	// below has the settings of postgresql.conf and its includes. above has the settings of ALTER
	// SYSTEM, which win.
	below, above map[string]dbreport.Choice
	auto         autoSettings
	defaults     map[string]string // of the limits
}

var errUnparsed = errors.New("PostgreSQL cannot read all of its configuration")

func (se *settingsEditor) readFiles(ctx context.Context, c *session) (configFiles, error) {
	f := configFiles{
		below: map[string]dbreport.Choice{},
		above: map[string]dbreport.Choice{},
		auto:  se.readAutoConf(),
	}
	row, err := c.values(ctx, 3, filesQuery)
	if err != nil {
		return configFiles{}, fmt.Errorf("read the configuration: %w", err)
	} else if row[1] == "true" {
		return configFiles{}, errUnparsed
	}
	var lines []dbreport.Choice
	err = errors.Join(json.Unmarshal([]byte(row[0]), &lines), json.Unmarshal([]byte(row[2]), &f.defaults))
	for _, line := range lines {
		if filepath.Base(line.File) == autoConf {
			f.above[line.Name] = line
		} else {
			f.below[line.Name] = line
		}
	}
	return f, err
}

// chosen returns the settings as they would be without the daemon.
func (f configFiles) chosen() map[string]dbreport.Choice {
	all := maps.Clone(f.below)
	for name, line := range f.above {
		replaced, isOwn := f.auto.own(name)
		if isOwn {
			line.Value = replaced
		}
		hasOperatorValue := !isOwn || replaced != ""
		if hasOperatorValue && !slices.Contains(ownSettings, name) && !strings.HasPrefix(name, markPrefix) {
			all[name] = line
		}
	}
	return all
}

// wanted returns the value that a setting would have without the daemon, or "" for an unknown
// default.
func (f configFiles) wanted(name string) string {
	if line, isSet := f.chosen()[name]; isSet {
		return line.Value
	}
	return f.defaults[name]
}

// mayDiffer reports whether hosts may have different values of a setting.
var mayDiffer = regexp.MustCompile(strings.Join([]string{
	// Where things are.
	`_(file|filename|directory|directories)$`, `^(cluster_name|listen_addresses)$`,
	// What a host does in the replication.
	`^(primary|recovery|max_standby|synchronous_standby|synchronized_standby)_`, `^(hot_standby_feedback|wal_keep_size)$`,
}, "|")).MatchString

// isSize reports whether a setting belongs into [dbreport.Settings.Sizes].
var isSize = regexp.MustCompile(`(_mem|_buffers)$|^(effective_cache_size|huge_pages)$`).MatchString

// compared returns the settings that should be the same on all hosts.
func (f configFiles) compared(key string) dbreport.Settings {
	all := map[string]dbreport.Choice{}
	for name, line := range f.chosen() {
		if !mayDiffer(name) {
			line.IsSize = isSize(name)
			all[name] = line
		}
	}
	return dbreport.NewSettings(key, all)
}
