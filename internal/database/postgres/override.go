package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/database"
)

// This file has the settings that the daemon overrides for a while, and takes back.
//
// An override is a line in the file of ALTER SYSTEM, where the operator has lines, too. PostgreSQL
// drops comments there, so a setting of our own marks it: murakumo.max_connections = '100|60' means
// that the daemon has written 100 in place of the operator's 60. Copies of the data carry both lines.

const (
	markPrefix   = "murakumo."
	standbyDelay = "max_standby_streaming_delay"
	retryDelay   = "wal_retrieve_retry_interval"
	keptSize     = "wal_keep_size"
	feedback     = "hot_standby_feedback"
)

// overridable are the names of all overrides.
var overridable = append([]string{standbyDelay, retryDelay, keptSize, feedback}, limits...)

// unmarked are values that count as the daemon's without a mark, for which each takeover would wait.
// Earlier releases wrote 30s.
var unmarked = map[string][]string{standbyDelay: {"0", "30s"}, retryDelay: {"1h", retryEvery}}

// autoSettings are the values in the file of ALTER SYSTEM, by name.
type autoSettings map[string]string

// autoSettings returns none if the file is closed: wrongSetting names that.
func (s *Server) autoSettings() autoSettings {
	text, _ := s.files.Owner.Read(s.autoConf())
	all := autoSettings{}
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(line, "="); ok {
			all[strings.TrimSpace(name)] = strings.Trim(value, " \t\r\n'")
		}
	}
	return all
}

// own reports whether the daemon has written the present line of a setting, and returns the value
// that this line has replaced; "": none.
func (a autoSettings) own(name string) (replaced string, isOwn bool) {
	if written, replaced, _ := strings.Cut(a[markPrefix+name], "|"); written != "" && written == a[name] {
		return replaced, true
	}
	return "", slices.Contains(unmarked[name], a[name])
}

// override returns the names and values that override a setting. The mark comes first, so that an
// interruption leaves no line that nobody takes back.
func (a autoSettings) override(name, value string) []string {
	replaced, isOwn := a.own(name)
	if !isOwn {
		replaced = a[name]
	}
	if replaced == "" && a[markPrefix+name] == "" && slices.Contains(unmarked[name], value) {
		return []string{name, value}
	}
	return []string{markPrefix + name, value + "|" + replaced, name, value}
}

// takeBack returns the names and values that end an override; the value "" removes a line. If the
// operator has changed the setting since, only the mark goes.
func (a autoSettings) takeBack(name string) (changes []string) {
	if replaced, isOwn := a.own(name); isOwn {
		changes = []string{name, replaced}
	}
	if a[markPrefix+name] != "" {
		changes = append(changes, markPrefix+name, "")
	}
	return changes
}

// change writes such names and values into the file of a running server. They count after a reload.
func (s *Server) change(ctx context.Context, c *session, changes []string) error {
	for pair := range slices.Chunk(changes, 2) {
		if err := s.alter(ctx, c, pair[0], slices.DeleteFunc(pair[1:], func(v string) bool { return v == "" })...); err != nil {
			return fmt.Errorf("take back %s: %w", pair[0], err)
		}
	}
	return nil
}

// changeStopped does the same for a stopped server.
func (s *Server) changeStopped(changes []string) error {
	if len(changes) == 0 {
		return nil
	}
	var names, lines []string
	for pair := range slices.Chunk(changes, 2) {
		if names = append(names, pair[0]); pair[1] != "" {
			lines = append(lines, pair[0]+" = "+quote(pair[1]))
		}
	}
	return s.writeAutoConf(func(name string) bool { return slices.Contains(names, name) }, lines)
}

// reviewEvery is the time between two looks at the reasons of the overrides.
const reviewEvery = 5 * time.Second

// endOverrides takes back the overrides whose reasons have gone, on a primary or a replica that follows one.
func (s *Server) endOverrides(ctx context.Context, view *session, primary bool) error {
	if time.Since(s.reviewedAt) < reviewEvery {
		return nil
	}
	s.reviewedAt = time.Now()
	files, err := s.readFiles(ctx, view)
	if err != nil {
		return err
	}
	var names, changes []string
	for _, name := range overridable {
		back := files.auto.takeBack(name)
		if _, isOwn := files.auto.own(name); back != nil && (!isOwn || !s.isNeeded(ctx, view, name, files.wanted(name), primary)) {
			names, changes = append(names, name), append(changes, back...)
		}
	}
	if changes == nil {
		return nil
	}
	return s.with(ctx, func(c *session) error {
		// A halt can have begun since the look. It holds the lock for long, and looks must go on.
		if !c.is(ctx, "pg_try_advisory_lock("+settingsLock+")") || c.server != view.server || !maps.Equal(files.auto, s.autoSettings()) {
			return nil
		}
		s.Log.Info("database: taking back overridden settings", "alias", s.Alias, "settings", strings.Join(names, " "))
		err := s.change(ctx, c, changes)
		_, err2 := c.row(ctx, "SELECT pg_reload_conf()")
		return errors.Join(err, err2)
	})
}

// isNeeded reports whether the reason of an override may still be there. wanted is the value without it.
func (s *Server) isNeeded(ctx context.Context, c *session, name, wanted string, primary bool) bool {
	switch name {
	case standbyDelay, retryDelay: // Follow takes back what a replica needs only while it is halted
		return !primary
	case keptSize:
		return strings.Trim(wanted, "0 kMGTB") == ""
	case feedback:
		return s.copies.has("") || !c.is(ctx, "NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical')")
	}
	control, err := s.readControl(ctx)
	n, err2 := strconv.Atoi(wanted)
	return err != nil || err2 != nil || n < control.limits[name]
}

// overrides returns the values of the operator that do not count because of an override, or of a
// line that may be the override of an earlier release.
func (f files) overrides() (all []database.Override) {
	for _, name := range overridable {
		_, isOwn := f.auto.own(name)
		hidden, isSet := f.below[name]
		if isOwn {
			hidden, isSet = f.chosen()[name]
		}
		if isOwn && !isSet && slices.Contains(limits, name) {
			hidden, isSet = database.Choice{Setting: database.Setting{Name: name, Value: f.defaults[name]}, Typed: true}, true
		}
		used := database.Choice{Setting: database.Setting{Value: f.auto[name]}, Typed: true}
		if isSet && hidden.IsHarmless() && used.IsHarmless() && hidden.Value != used.Value && name != retryDelay {
			all = append(all, database.Override{Name: name, Value: used.Value, Hides: hidden.String(), Own: isOwn})
		}
	}
	return all
}
