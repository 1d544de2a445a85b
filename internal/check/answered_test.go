package check

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestIsAnswered(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	closed := httptest.NewServer(nil)
	closed.Close()
	open, shut := server.Listener.Addr().(*net.TCPAddr).Port, closed.Listener.Addr().(*net.TCPAddr).Port
	for script, want := range map[string]bool{
		fmt.Sprintf("http_get '/', [200], %d", open):                         true,
		fmt.Sprintf("http_get '/', [200], %d", shut):                         false,
		fmt.Sprintf("http_get('/', [404], %d) && tcp_check(%d)", open, shut): false,
	} {
		if err := compile(t, script)(AsTester(t.Context())); err == nil || IsAnswered(err) != want {
			t.Errorf("%s: got %v, want an error for which IsAnswered is %v", script, err, want)
		}
	}
}
