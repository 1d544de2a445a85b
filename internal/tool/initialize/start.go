package initialize

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/config/setup"
	"murakumo/internal/report/cli"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/tool/ownunit"
)

// This file starts the daemon, and shows the cluster that it has joined.

// startService starts the daemon: as a service, or in the background if this host has no systemd or the
// configuration has another path than that of the unit.
func (c *command) startService(ctx context.Context, path string, std stdio) error {
	if path != config.DefaultPath || !ownunit.HasSystemd() {
		exe, err := os.Executable()
		if err != nil {
			return fmt.Errorf("find the program itself: %w", err)
		}
		cmd := exec.CommandContext(ctx, exe, "-c", path, "-d", "restart")
		cmd.Stdout, cmd.Stderr = std.out, std.err
		return cmd.Run()
	}
	if !ownunit.Exists(ctx) {
		if err := ownunit.Install("", false, io.Discard); err != nil {
			return err
		}
		if err := ownunit.Systemctl(ctx, "daemon-reload"); err != nil {
			return err
		}
	}
	for _, command := range []string{"enable", "restart"} {
		if err := ownunit.Systemctl(ctx, command, "murakumo"); err != nil {
			return err
		}
	}
	fmt.Fprintln(std.out, "started        systemctl status murakumo")
	return nil
}

// showPage prints where the page about the cluster is.
func showPage(cfg *config.Config, std stdio) {
	at := cfg.HTTP
	switch {
	case !at.IsValid():
	case at.Addr().IsLoopback():
		other := netip.AddrPortFrom(cfg.Host.Addrs[0], at.Port())
		fmt.Fprintf(std.out, "page           http://%v/, for this host only; http-address: %v opens it to others\n", at, other)
	default:
		fmt.Fprintf(std.out, "page           http://%v/\n", at)
	}
}

// showCluster waits for the cluster and the service, and prints the status and what is wrong.
func (c *command) showCluster(ctx context.Context, cfg *config.Config, h setup.Host, keyFile string, std stdio) error {
	_, err := c.showProgress(ctx, cfg, h, keyFile, std)
	return err
}

// showProgress is showCluster, and returns how far the set-up of the cluster is.
func (c *command) showProgress(ctx context.Context, cfg *config.Config, h setup.Host, keyFile string, std stdio) (progress, error) {
	client := control.NewClient(cfg.Socket)
	service := h.Service.Name
	if h.Service.Database != "" {
		service = "" // it has no active host before an operator chooses the data
	}
	joined, problem := awaitTable(ctx, client, c.Join != "", service, h.Service.Follow != "")
	if joined && problem == "" && c.From != "" && len(cfg.Duties) > 0 {
		short, cancel := context.WithTimeout(ctx, 5*time.Second) // another machine may still have the address
		_, problem = awaitTable(short, client, c.Join != "", cfg.Duties[0].Name, false)
		cancel()
	}
	// The hosts can know each other over TCP although a firewall blocks UDP, which a failover needs. The doctor finds that.
	p, err := awaitProgress(ctx, client, cfg, joined && c.Join != "")
	if err != nil {
		return p, err
	}
	status, findings := p.shown()
	fmt.Fprintln(std.out)
	_ = cli.WriteStatus(std.out, status) // init goes on if the reader has gone
	if problem != "" {
		fmt.Fprintf(std.out, "\n%s\n", problem)
	}
	if !joined {
		return p, fmt.Errorf("%s does not respond: open port %d (UDP and TCP) between the hosts, and compare %s on both; after a change, run systemctl reload murakumo. The log of this daemon has the reason",
			h.Join, cfg.Gossip.Port, keyFile)
	}
	if len(findings) > 0 {
		fmt.Fprintf(std.out, "\n%s", doctor.Diagnosis{Findings: findings}.Text())
	}
	return p, nil
}

// initTimeout is how long init waits for the cluster and for the service.
const initTimeout = 15 * time.Second

// sameName explains that another host has the name of this one, as copies of a virtual machine have.
func sameName(records []control.Record) string {
	own := ""
	for _, r := range records { // those of this host are first
		switch {
		case r.Priority != "origin":
		case r.Own:
			own = r.Name
		case r.Name == own:
			return fmt.Sprintf("This host cannot be active, because %s has the same name, %s: give it another one with hostnamectl, then run systemctl restart murakumo.", r.Owner, r.Name)
		}
	}
	return ""
}

// awaitTable waits until this host has joined the cluster and its service has a state. It reports
// whether the cluster responded, and why this host cannot be active.
func awaitTable(ctx context.Context, client *control.Client, joins bool, service string, follows bool) (joined bool, problem string) {
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for joined = !joins; ; {
		records, err := client.Records(ctx, "")
		active, ready := service == "", service == ""
		if problem = sameName(records); problem != "" {
			return true, problem
		}
		for _, r := range records {
			joined = joined || !r.Own
			if r.Name == service {
				serves := r.State == control.Active || r.State == "" && r.Activity == "active" // without a virtual IP, each healthy host does
				active = active || serves
				ready = ready || r.Own && (serves || r.State == control.Standby)
			}
		}
		checks, _ := client.Checks(ctx)
		for _, c := range checks {
			switch {
			case c.Name != service || c.Last == nil || c.Last.Succeeded():
			case follows && ready: // a mistake in the check looks like a replica
				problem = fmt.Sprintf("%s follows the primary. That is not this host: %s", c.Name, c.Last.Error)
			case !follows:
				problem = fmt.Sprintf("%s cannot be active here, because its check fails: %s", c.Name, c.Last.Error)
			}
		}
		if err == nil && joined && (active && ready || problem != "") {
			return true, problem
		}
		select {
		case <-ctx.Done():
			return joined, problem
		case <-tick.C:
		}
	}
}
