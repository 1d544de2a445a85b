package mysql

import (
	"errors"
	"net"
	"testing"
)

func TestDenialsAreCounted(t *testing.T) {
	s, _ := newAlone(t, nil)
	admin, err := s.connector.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer admin.close()
	err = errors.Join(s.process.configure(t.Context(), admin), admin.exec(t.Context(),
		"CREATE DATABASE test", "CREATE TABLE test.numbers (n int)", "CREATE USER app IDENTIFIED BY 'Secret-1'", "GRANT SELECT ON test.* TO app"))
	if err != nil {
		t.Fatal(err)
	}
	for what, try := range map[string]func() error{
		"a write": func() error { return s.connectApp(t).exec(t.Context(), "INSERT INTO test.numbers VALUES (1)") },
		"a login": func() error {
			_, err := s.connector.dial(t.Context(), "unix", s.install.socket, "app", "wrong", (&net.Dialer{}).DialContext)
			return err
		},
	} {
		before, err := admin.readClients(t.Context(), "")
		refusal := try()
		after, err2 := admin.readClients(t.Context(), "")
		if err != nil || err2 != nil || refusal == nil || before.Errors.What == "" || after.Errors.Total <= before.Errors.Total {
			t.Errorf("%s gets %v: counted %+v after %+v: %v, %v", what, refusal, after.Errors, before.Errors, err, err2)
		}
	}
}
