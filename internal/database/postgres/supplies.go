package postgres

import (
	"context"
	"maps"
	"slices"
	"strings"

	"murakumo/internal/database/dbreport"
)

// This file finds what the running server has for its clients: logical slots and preloaded libraries.

// preloadQuery returns the libraries that the server has loaded at its start, and those in its files.
const preloadQuery = `SELECT current_setting('shared_preload_libraries'),
 coalesce((SELECT setting FROM pg_file_settings WHERE lower(name) = 'shared_preload_libraries' ORDER BY seqno DESC LIMIT 1), '')`

// addSupplies adds the supplies to an examination that already has the needs of the data.
func (ex *examiner) addSupplies(ctx context.Context, c *session, x *dbreport.Examination) error {
	slots, err := c.logicalSlots(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(slots, func(_ string, slot logicalSlot) bool { return slot.Lost })
	if len(slots) <= dbreport.MaxSupplies {
		x.Supplies.Slots = append([]string{}, slices.Sorted(maps.Keys(slots))...)
	}
	row, err := c.values(ctx, 2, preloadQuery)
	if err != nil {
		return c.lost(err) // x.Mistake gets the reason why the files cannot be read
	}
	x.Supplies.Loaded = preloaded(libraryNames(row[0]), libraryNames(row[1]), x.Has)
	return nil
}

// preloaded returns [dbreport.Supplies.Loaded]. Clients depend on a library whose functions are in a
// database, such as timescaledb, and not on one like auto_explain. They do not depend on one that the
// operator has taken out of the files, either: else no restart could unload it.
func preloaded(running, inFiles []string, needs map[string]bool) map[string]bool {
	if len(running) > dbreport.MaxSupplies {
		return nil
	}
	all := map[string]bool{}
	for _, name := range running {
		all[libraryNeed(name)] = hasFunctions(name, needs) && slices.Contains(inFiles, name)
	}
	return all
}

// hasFunctions reports whether a database has functions from a library, or from a version of it such
// as timescaledb-2.17.
func hasFunctions(library string, needs map[string]bool) bool {
	for need := range needs {
		if need == libraryNeed(library) || strings.HasPrefix(need, libraryNeed(library)+"-") {
			return true
		}
	}
	return false
}

// libraryNeed returns the name by which hosts compare a library.
func libraryNeed(name string) string { return "the library " + name }

// libraryNames returns the plain names in the value of a setting, without directories and endings.
func libraryNames(list string) (names []string) {
	for entry := range strings.SplitSeq(list, ",") {
		entry = strings.Trim(entry, "\" \t")
		name := strings.TrimSuffix(entry[strings.LastIndex(entry, "/")+1:], ".so")
		if isPlain(name) {
			names = append(names, name)
		}
	}
	return names
}
