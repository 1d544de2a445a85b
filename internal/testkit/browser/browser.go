// Package browser shows a page to tests in a real Chromium without a window. It speaks the DevTools
// protocol over pipes: JSON messages, each followed by a zero byte.
package browser

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// Browser has one tab.
type Browser struct {
	// Errors are what pages have reported on the console, and Requests the URLs that they have asked for.
	Errors, Requests []string

	*pipe
	session string
}

// pipe is the connection to the program, which all tabs share.
type pipe struct {
	in    *os.File
	out   *bufio.Reader
	calls int
}

// Start starts a browser that ends with the test. command is [needs.Server], or runs a program in another network.
func Start(t *testing.T, command func(name string, args ...string) *exec.Cmd) *Browser {
	t.Helper()
	program := needs.Program(t, "chromium", "chromium")
	commands, send, err := os.Pipe()
	must(t, err)
	receive, messages, err := os.Pipe()
	must(t, err)
	defer commands.Close()
	defer messages.Close()
	dir, err := os.MkdirTemp("", "browser")
	must(t, err)
	cmd := command(program, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--hide-scrollbars",
		"--disable-background-networking", "--font-render-hinting=none", "--user-data-dir="+dir, "--remote-debugging-pipe", "about:blank")
	cmd.Env = append(os.Environ(), "HOME="+dir, "TMPDIR="+dir) // it leaves a folder behind
	cmd.ExtraFiles = []*os.File{commands, messages}            // 3 and 4
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}      // it also ends when its pipe is closed
	must(t, cmd.Start())
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // it has many processes, which write files until their end
		cmd.Wait()
		send.Close()
		receive.Close()
		must(t, needs.Poll(func() error { return os.RemoveAll(dir) }))
	})
	b := &Browser{pipe: &pipe{in: send, out: bufio.NewReader(receive)}}
	b.attach(t)
	return b
}

// NewTab opens another tab, which is closed when the test ends.
func (b *Browser) NewTab(t *testing.T) *Browser {
	t.Helper()
	tab := &Browser{pipe: b.pipe}
	target := tab.attach(t)
	t.Cleanup(func() { b.do(t, "Target.closeTarget", fmt.Sprintf(`{"targetId": %q}`, target)) })
	return tab
}

// attach opens an empty tab, and returns its id.
func (b *Browser) attach(t *testing.T) (target any) {
	t.Helper()
	target = b.do(t, "Target.createTarget", `{"url": "about:blank"}`)["targetId"]
	b.session, _ = b.do(t, "Target.attachToTarget", fmt.Sprintf(`{"targetId": %q, "flatten": true}`, target))["sessionId"].(string)
	for _, domain := range []string{"Log", "Runtime", "Network"} {
		b.do(t, domain+".enable", "{}")
	}
	b.do(t, "Emulation.setFocusEmulationEnabled", `{"enabled": true}`)
	b.Screen(t, Desk)
	return target
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Screen is what a page is shown on. Scale is the number of dots for each pixel of CSS.
type Screen struct {
	Width, Height, Scale int
	Dark                 bool
}

// The usual screens.
var (
	Phone = Screen{390, 844, 1, true}
	Desk  = Screen{1280, 800, 1, false}
	Wall  = Screen{2560, 1440, 1, true}
)

// Screen changes the screen.
func (b *Browser) Screen(t *testing.T, s Screen) {
	t.Helper()
	b.do(t, "Emulation.setDeviceMetricsOverride", fmt.Sprintf(`{"width": %d, "height": %d, "deviceScaleFactor": %d, "mobile": false}`, s.Width, s.Height, s.Scale))
	b.do(t, "Emulation.setEmulatedMedia", fmt.Sprintf(`{"features": [{"name": "prefers-color-scheme", "value": %q}]}`, map[bool]string{false: "light", true: "dark"}[s.Dark]))
}

// Open goes to a URL.
func (b *Browser) Open(t *testing.T, url string) {
	t.Helper()
	b.do(t, "Page.navigate", fmt.Sprintf(`{"url": %q}`, url))
}

// Press presses keys, one after the other: characters, or Tab, Enter and Escape.
func (b *Browser) Press(t *testing.T, keys ...string) {
	t.Helper()
	for _, key := range keys {
		code, text := map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}[key], key
		if code != 0 {
			text = map[string]string{"Enter": "\r"}[key]
		}
		for _, kind := range []string{"keyDown", "keyUp"} {
			b.do(t, "Input.dispatchKeyEvent", fmt.Sprintf(`{"type": %q, "key": %q, "text": %q, "windowsVirtualKeyCode": %d}`, kind, key, text, code))
		}
	}
}

// do sends a command and returns its result.
func (b *Browser) do(t *testing.T, method, params string) map[string]any {
	t.Helper()
	b.calls++
	_, err := fmt.Fprintf(b.in, `{"id": %d, "sessionId": %q, "method": %q, "params": %s}`+"\x00", b.calls, b.session, method, params)
	must(t, err)
	for {
		text, err := b.out.ReadBytes(0)
		if err != nil {
			t.Fatalf("chromium: %s: %v", method, err)
		}
		var m struct {
			ID     int
			Method string
			Params struct{ Request struct{ URL string } }
			Result map[string]any
			Error  any
		}
		must(t, json.Unmarshal(text[:len(text)-1], &m))
		switch {
		case m.Method == "Runtime.exceptionThrown", m.Method == "Log.entryAdded" && strings.Contains(string(text), `"level":"error"`):
			b.Errors = append(b.Errors, string(text))
		case m.Method == "Network.requestWillBeSent":
			b.Requests = append(b.Requests, m.Params.Request.URL)
		case m.ID == b.calls && m.Error != nil:
			t.Fatalf("chromium: %s: %v", method, m.Error)
		case m.ID == b.calls:
			return m.Result
		}
	}
}

// Run runs JavaScript in the page and returns the result as text.
func (b *Browser) Run(t *testing.T, script string) string {
	t.Helper()
	code, _ := json.Marshal(script)
	result, _ := b.do(t, "Runtime.evaluate", fmt.Sprintf(`{"expression": %s, "returnByValue": true}`, code))["result"].(map[string]any)
	return fmt.Sprint(result["value"])
}

// lookAgain is the time between two looks at a page: each one costs a layout.
const lookAgain = 80 * time.Millisecond

// Await waits until the result of a script has all these texts, and returns it. Any white space counts as one blank.
func (b *Browser) Await(t *testing.T, script string, texts ...string) (result string) {
	t.Helper()
	must(t, needs.Poll(func() error {
		result = strings.Join(strings.Fields(b.Run(t, script)), " ")
		for _, text := range texts {
			if !strings.Contains(result, text) {
				time.Sleep(lookAgain)
				return fmt.Errorf("no %q in:\n%s\nerrors of the page: %q", text, result, b.Errors)
			}
		}
		return nil
	}))
	return result
}

// Shows waits until a person can read all these texts on the page, and returns the page.
func (b *Browser) Shows(t *testing.T, texts ...string) string {
	t.Helper()
	return b.Await(t, "document.body.innerText", texts...)
}

// Picture writes the whole page to a PNG file.
func (b *Browser) Picture(t *testing.T, path string) {
	t.Helper()
	clip := b.Run(t, "JSON.stringify({x: 0, y: 0, scale: 1, width: innerWidth, height: Math.ceil(document.body.getBoundingClientRect().height)})")
	data, _ := b.do(t, "Page.captureScreenshot", `{"captureBeyondViewport": true, "clip": `+clip+"}")["data"].(string)
	png, err := base64.StdEncoding.DecodeString(data)
	must(t, err)
	must(t, os.WriteFile(path, png, 0o644))
}
