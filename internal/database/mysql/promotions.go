package mysql

import "reflect"

const createPromotions template = "CREATE TABLE IF NOT EXISTS murakumo.promotion (timeline BIGINT UNSIGNED PRIMARY KEY, place BIGINT UNSIGNED NOT NULL, host VARCHAR(64) NOT NULL, proofs BIGINT UNSIGNED NOT NULL DEFAULT 0) ENGINE = InnoDB"

// keepPromotions returns the promotions that lead to the present one, also if the table has others. Then somebody has restored a dump
// of all databases: a host that lacks the newest transactions would look newer than the others. Only Look calls it.
func (s *Server) keepPromotions(rows [][]string) [][]string {
	if s.isCurrent(rows) && !s.isCurrent(s.promotions) {
		s.promotions = rows
	}
	s.replaced = !reflect.DeepEqual(rows, s.promotions)
	return choose(s.isCurrent(s.promotions), s.promotions, rows)
}

// isCurrent reports whether promotions end with that of this primary.
func (s *Server) isCurrent(rows [][]string) bool {
	return len(rows) > 0 && number(rows[len(rows)-1][0]) == s.timeline.Load()
}

// restorePromotions writes the promotions again if the last look found others in the table.
func (s *Server) restorePromotions() {
	if !s.replaced || !s.isCurrent(s.promotions) || !s.noting.TryLock() {
		return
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
}
