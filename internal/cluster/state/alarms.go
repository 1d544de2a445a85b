package state

import (
	"reflect"

	"murakumo/internal/core/alarm"
)

// maxAlarms keeps them within the reserved room. Other hosts have all.
const maxAlarms = 20

// Alarms returns the outages whose end nobody had been told of when the file was written.
func (s *File) Alarms() []alarm.Alarm {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.Alarms
}

// NoteAlarms saves the first ones of them. It writes only if that is news.
func (s *File) NoteAlarms(all []alarm.Alarm) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if all = all[:min(len(all), maxAlarms)]; !reflect.DeepEqual(all, s.data.Alarms) {
		s.data.Alarms = all
		s.save()
	}
}
