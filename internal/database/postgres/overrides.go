package postgres

import (
	"slices"
	"strings"

	"murakumo/internal/database/dbreport"
)

// This file has the settings that the daemon overrides for a while, and takes back.
//
// An override is a line in the file of ALTER SYSTEM, where the operator has lines, too. PostgreSQL
// drops comments there, so a setting of our own marks it: murakumo.max_connections = '100|60' means
// that the daemon has written 100 in place of the operator's 60. Copies of the data carry both
// lines.

const (
	markPrefix   = "murakumo."
	standbyDelay = "max_standby_streaming_delay"
	retryDelay   = "wal_retrieve_retry_interval"
	walKeepSize  = "wal_keep_size"
	feedback     = "hot_standby_feedback"
)

// overridable are the names of all overrides.
var overridable = append([]string{standbyDelay, retryDelay, walKeepSize, feedback}, limits...)

// unmarked are values that count as the daemon's without a mark, because each takeover would wait
// for the mark to be written. Stored data of 0.9 have 30s.
var unmarked = map[string][]string{standbyDelay: {"0", "30s"}, retryDelay: {"1h", retryEvery}}

// autoSettings are the values in postgresql.auto.conf, by name.
type autoSettings map[string]string

// own reports whether the daemon has written the present line of a setting. It returns the value
// that the line has replaced, or "".
func (a autoSettings) own(name string) (replaced string, isOwn bool) {
	written, replaced, _ := strings.Cut(a[markPrefix+name], "|")
	if written != "" && written == a[name] {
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

// overrideProblems returns the operator's values that are hidden by an override, or by a line that
// may be an override in stored data of 0.9.
func (f configFiles) overrideProblems(alias string, isPrimary bool) (all dbreport.List) {
	for _, name := range overridable {
		_, isOwn := f.auto.own(name)
		hidden, isSet := f.below[name]
		if isOwn {
			hidden, isSet = f.chosen()[name]
		}
		if isOwn && !isSet && slices.Contains(limits, name) {
			hidden = dbreport.Choice{Setting: dbreport.Setting{Name: name, Value: f.defaults[name]}, Typed: true}
			isSet = true
		}
		used := dbreport.Choice{Setting: dbreport.Setting{Value: f.auto[name]}, Typed: true}
		mayShow := isSet && hidden.IsHarmless() && used.IsHarmless()
		isReported := mayShow && hidden.Value != used.Value && name != retryDelay
		switch {
		case !isReported:
		case !isOwn:
			args := hiddenValue{Alias: alias, Setting: hidden.String(), Name: name, Value: used.Value}
			all = append(all, hiddenSetting.With(args))
		case isPrimary && slices.Contains(limits, name): // the row lowering has the remedy
		default:
			args := wrongValue{Alias: alias, Setting: hidden.String(), Value: used.Value, Reason: reasonOf(name)}
			all = append(all, overridden.With(args))
		}
	}
	return all
}
