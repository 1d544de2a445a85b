// Command agent runs in each guest of package guests. It takes the orders of the test from a serial port, so they
// arrive while the guest's networks are cut. Each message is a line of JSON.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"time"

	"murakumo/test/e2e/guests"
)

func main() {
	if os.Args[1] == "write" {
		log.Fatal(write(os.Args[2]))
	}
	port, err := os.OpenFile(os.Args[1], os.O_RDWR, 0)
	if err != nil {
		log.Fatal(err)
	}
	var sending sync.Mutex
	send := func(r guests.Report) {
		sending.Lock()
		defer sending.Unlock()
		line, _ := json.Marshal(r)
		// The first line break ends a line that a reset has cut short.
		if _, err := fmt.Fprintf(port, "\n%s\n", line); err != nil {
			log.Fatal(err)
		}
	}
	send(guests.Report{Booted: true})
	for lines := bufio.NewScanner(port); lines.Scan(); {
		var order guests.Order
		if json.Unmarshal(lines.Bytes(), &order) != nil {
			continue // the rest of an order from before a reset
		}
		go func() {
			output, err := carryOut(order, send)
			report := guests.Report{ID: order.ID, Output: string(output)}
			if err != nil {
				report.Error = err.Error()
			}
			send(report)
		}()
	}
}

func carryOut(order guests.Order, send func(guests.Report)) ([]byte, error) {
	if order.Write == "" {
		return exec.Command("bash", "-ec", order.Script).CombinedOutput()
	}
	// The writer is a process of its own. Otherwise each script would inherit the file, and wait for the server to close it.
	var complaint bytes.Buffer
	writer := exec.Command(os.Args[0], "write", order.Write)
	writer.Stderr = &complaint
	numbers, err := writer.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := writer.Start(); err != nil {
		return nil, err
	}
	for lines := bufio.NewScanner(numbers); lines.Scan(); {
		n, _ := strconv.Atoi(lines.Text())
		send(guests.Report{Synced: n})
	}
	err = writer.Wait()
	return complaint.Bytes(), err
}

// write adds records to a file until that fails, and prints the number of each synced one. It opens and locks the
// file once, so the client's kernel has to reclaim both after each takeover. If it cannot, the next write fails.
func write(path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := syscall.FcntlFlock(file.Fd(), syscall.F_SETLKW, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
		return fmt.Errorf("lock %s: %w", path, err)
	}
	for n := 1; ; n++ {
		// A record fills a page. Otherwise the kernel would send the earlier records again, and mend a loss.
		if _, err := fmt.Fprintf(file, "%*d\n", os.Getpagesize()-1, n); err != nil {
			return err
		}
		if err := file.Sync(); err != nil {
			return err
		}
		fmt.Println(n)
		time.Sleep(guests.Pause)
	}
}
