package problem

// This file has what mrkmctl doctor finds on a host whose daemon does not respond.

// The rows.
var (
	DaemonDown = Define[Failure](Row{
		Code: "daemon-down", Kind: KindDaemon, Severity: Warning,
		Title: "murakumo does not respond on {host}", Reason: "{error}",
		Remedy: "To start it: systemctl start murakumo. If it does not start: systemctl status murakumo. " +
			"If it runs already, it hangs or has lost its control socket: systemctl restart murakumo. " +
			"To examine the cluster, run this command on another host.",
	})
	HostRemoved = Define[None](Row{
		Code: "host-removed", Kind: KindStopped, Severity: Warning,
		Title: "{host} was removed from the cluster with mrkmctl delete-node", Reason: "its daemon has ended",
		Remedy: "To add it again, run on another host: mrkmctl add-node ADDRESS. Then run here: systemctl start murakumo",
	})
	FileMistakes = Define[Failure](Row{
		Code: "file-mistakes", Kind: KindConfiguration, Severity: Warning,
		Title: "the configuration of {host} has mistakes", Reason: "{error}",
		Remedy: "Correct them. To see all: mrkmctl configtest",
	})
	DNSPortInUse = Define[PortUser](Row{
		Code: "dns-port-in-use", Kind: KindNoDNS, Severity: Warning,
		Title:  "{program} (pid {pid}) keeps murakumo from serving DNS on {address}",
		Remedy: "To repair it, {repair}.",
	})
)

// PortUser is a program that listens where the daemon should. Repair depends on the program.
type PortUser struct{ Program, PID, Address, Repair string }
