package synprobe

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"time"
)

// tries is how many SYNs a silent target gets, so that one lost packet is no silence.
const tries = 3

// After burst SYNs, a batch reads responses for up to burstPause. The buffer of a socket holds only about 250.
const burst, burstPause = 64, 2 * time.Millisecond

// batch has the probes that leave from one address. They share one socket.
type batch struct {
	source netip.Addr
	// sequence is the number in each SYN. A machine that has not seen the SYN cannot respond to it.
	sequence uint32
	results  map[netip.AddrPort]Result
	open     int   // how many of the results are Silent
	sendErr  error // of the latest SYN that could not be sent
}

func newBatch(source netip.Addr) *batch {
	return &batch{source: source, sequence: rand.Uint32(), results: map[netip.AddrPort]Result{}}
}

// run fills in the results.
func (b *batch) run(ctx context.Context, timeout time.Duration) error {
	s, err := openSocket(b.source)
	if err != nil {
		return err
	}
	defer s.close()
	defer context.AfterFunc(ctx, func() { s.conn.Close() })()

	for range tries {
		if err := b.try(s, timeout/tries); err != nil {
			b.forgetSilence()
			return errors.Join(ctx.Err(), err)
		}
		if b.open == 0 {
			break
		}
	}
	return b.sendErr
}

// try sends a SYN to each target that has not responded, and waits for the responses.
func (b *batch) try(s *socket, limit time.Duration) error {
	if err := s.conn.SetWriteDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	sent := 0
	for target, result := range b.results {
		if result == Accepted || result == Refused {
			continue
		}
		b.send(s, target)
		sent++
		if sent%burst != 0 {
			continue
		}
		if err := b.receive(s, burstPause); err != nil {
			return err
		}
	}
	return b.receive(s, limit)
}

// send sends one SYN.
func (b *batch) send(s *socket, target netip.AddrPort) {
	if b.results[target] == Silent {
		b.open--
	}
	to := &net.IPAddr{IP: target.Addr().AsSlice(), Zone: target.Addr().Zone()}
	if _, err := s.conn.WriteToIP(synSegment(s.local, target, b.sequence), to); err != nil {
		b.results[target] = NotProbed
		b.sendErr = fmt.Errorf("sending a SYN to %v: %w", target, err)
		return
	}
	b.results[target] = Silent
	b.open++
}

// receive reads responses until none is missing, or the time is over.
func (b *batch) receive(s *socket, limit time.Duration) error {
	if err := s.conn.SetReadDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	buffer := make([]byte, headerRoom)
	for b.open > 0 {
		n, from, err := s.conn.ReadFromIP(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		address, _ := netip.AddrFromSlice(from.IP)
		port, result := parseResponse(buffer[:n], s.local.Port(), b.sequence)
		target := netip.AddrPortFrom(address.Unmap().WithZone(from.Zone), port)
		if result != Silent && b.results[target] == Silent {
			b.results[target] = result
			b.open--
		}
	}
	return nil
}

// forgetSilence drops the results of targets that did not get their full time.
func (b *batch) forgetSilence() {
	for target, result := range b.results {
		if result == Silent {
			b.results[target] = NotProbed
		}
	}
}
