package mysql

import (
	"reflect"
	"strconv"
)

const createPromotions template = "CREATE TABLE IF NOT EXISTS murakumo.promotion (timeline BIGINT UNSIGNED PRIMARY KEY, place BIGINT UNSIGNED NOT NULL, host VARCHAR(64) NOT NULL, proofs BIGINT UNSIGNED NOT NULL DEFAULT 0) ENGINE = InnoDB"

// keepPromotions returns the promotions that lead to the present one, and writes them again if the table has others. Then somebody has
// restored a dump of all databases: a host that lacks the newest transactions would look newer than the others. Only Look calls it.
func (s *Server) keepPromotions(rows [][]string) [][]string {
	isCurrent := func(rows [][]string) bool {
		return len(rows) > 0 && rows[len(rows)-1][0] == strconv.FormatUint(s.timeline.Load(), 10)
	}
	if isCurrent(rows) && !isCurrent(s.promotions) {
		s.promotions = rows
	}
	if !isCurrent(s.promotions) || reflect.DeepEqual(rows, s.promotions) {
		return rows
	}
	if !s.noting.TryLock() {
		return s.promotions
	}
	var values, timelines []any
	for _, row := range s.promotions {
		values, timelines = append(values, number(row[0]), number(row[1]), row[2]), append(timelines, number(row[0]))
	}
	s.Log.Warn("database: the table murakumo.promotion was replaced, and gets its rows again", "alias", s.Alias)
	s.write([]statement{
		createPromotions.with(),
		("DELETE FROM murakumo.promotion WHERE timeline NOT IN (" + template("?").times(len(timelines)) + ")").with(timelines...),
		("REPLACE INTO murakumo.promotion (timeline, place, host) VALUES " + template("(?, ?, ?)").times(len(timelines))).with(values...),
	})
	return s.promotions
}
