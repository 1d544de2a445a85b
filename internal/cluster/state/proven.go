package state

// ProvenCheck returns the fingerprint of the client check of an alias that is known to have succeeded, or "".
func (s *File) ProvenCheck(alias string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.ProvenChecks[alias]
}

// NoteProvenCheck saves that fingerprint. It writes only if that is news.
func (s *File) NoteProvenCheck(alias, fingerprint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.data.ProvenChecks[alias] == fingerprint {
		return
	}
	if s.data.ProvenChecks == nil {
		s.data.ProvenChecks = map[string]string{}
	}
	s.data.ProvenChecks[alias] = fingerprint
	s.save()
}

// FailedCheck returns the state that the client check of an alias has shown last, or "" if it has not failed.
func (s *File) FailedCheck(alias string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.FailedChecks[alias]
}

// NoteFailedCheck saves that state. It writes only if that is news.
func (s *File) NoteFailedCheck(alias, state string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.data.FailedChecks[alias] == state:
		return
	case state == "":
		delete(s.data.FailedChecks, alias)
	case s.data.FailedChecks == nil:
		s.data.FailedChecks = map[string]string{alias: state}
	default:
		s.data.FailedChecks[alias] = state
	}
	s.save()
}
