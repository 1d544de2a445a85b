package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
)

// withNotices is what the files of hosts need for [lab.receivePosts] and [host.startMail]. One listener
// depends on the service web, and the other one only on its servers.
const withNotices = `notification:
  host: 127.0.0.1
  sender: sender@mail.from
  recipients: recipient@mail.to
  webhook: http://` + resolverAddr + `:8000/
proxy:
  byname: {listen: "127.0.0.1:8081", to: "web:` + vipPort + `"}
  fixed: {listen: "127.0.0.1:8082", check: tcp_check, check-interval: 0.5, backends: ["10.0.0.11:` + vipPort + `", "10.0.0.12:` + vipPort + `"]}
`

type post struct{ Host, Kind, Name, Status, Outage, Text string }

// receivePosts starts a webhook. It returns a function that returns the posts of a kind.
func (l *lab) receivePosts(t *testing.T) func(kind string) []post {
	var mu sync.Mutex // guards all
	var all []post
	go http.Serve(listenIn(t, l.bridge, resolverAddr+":8000"), http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var p post
		if err := json.NewDecoder(r.Body).Decode(&p); err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		all = append(all, p)
	}))
	return func(kind string) []post {
		mu.Lock()
		defer mu.Unlock()
		return slices.DeleteFunc(slices.Clone(all), func(p post) bool { return p.Kind != kind })
	}
}

// outageHasNotices stops the servers of web on all hosts, and starts them again. The service and the
// listener with fixed backends each have two posts, and the same news by mail.
func outageHasNotices(t *testing.T, hosts []*host, posts func(kind string) []post) {
	t.Helper()
	mails := func() (text string) {
		for _, h := range hosts {
			for _, m := range h.mails(t) {
				text += m.subject + "\n" + m.body
			}
		}
		return text
	}
	await := func(status string, texts map[string]string) (ids []string) {
		for _, name := range []string{"web", "fixed"} {
			var got post
			wait(t, name+" is "+status, settle, func() string {
				all := posts("outage")
				i := slices.IndexFunc(all, func(p post) bool { return p.Name == name && p.Status == status })
				if i < 0 {
					return fmt.Sprint(all)
				}
				got = all[i]
				return contains(got.Text, texts[name]) + contains(mails(), got.Text) + contains(mails(), "Outage: "+got.Outage)
			})
			t.Log(got.Text)
			ids = append(ids, got.Outage)
		}
		return ids
	}
	for _, h := range hosts {
		h.db.kill()
	}
	const fixed = "the listener fixed on server-01 and server-02"
	begun := await("down", map[string]string{"web": "web is down: the check of web fails", "fixed": fixed + " is down: "})
	if strings.Contains(mails(), "[Health]") {
		t.Errorf("a mail only repeats the outage:\n%s", mails())
	}
	for _, h := range hosts {
		h.startWeb(t)
	}
	ended := await("up", map[string]string{"web": "web is up again after ", "fixed": fixed + " is up again after "})
	if all := posts("outage"); len(all) != 4 || !slices.Equal(begun, ended) {
		t.Errorf("want two posts for each of two outages, got %v", all)
	}
	if len(posts("health")) < 2*len(hosts) {
		t.Errorf("programs lack events: %v", posts("health"))
	}
}
