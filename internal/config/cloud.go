package config

import (
	"cmp"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/cloud"

	"murakumo/internal/config/tree"
	"murakumo/internal/lib/program"
)

// Cloud delivers the virtual IPs of an alias to one machine. The zero value: the network needs none.
type Cloud struct {
	// Name is aws or hetzner; "": the program is the user's.
	Name string
	// Command runs with a verb and an address appended, see docs/reference/cloud-program.md.
	Command Command
}

// IsSet reports whether the alias is in a cloud.
func (c Cloud) IsSet() bool { return len(c.Command) > 0 }

// String returns the name of the cloud, or that of its program. Its directory may differ between hosts.
func (c Cloud) String() string {
	if c.Name == "" && c.IsSet() {
		return filepath.Base(c.Command[0])
	}
	return c.Name
}

// movesWith returns the network that the cloud moves together with an address, if there is one.
func (c Cloud) movesWith(addr netip.Addr) (whole netip.Prefix, is bool) {
	return netip.PrefixFrom(addr, 64).Masked(), c.Name == "hetzner" && addr.Is6()
}

// cloudProgram knows the clouds of cloudNames.
const cloudProgram = "murakumo-cloud"

var cloudNames = []string{"aws", "hetzner"}

// cloudForm is the name of a cloud, or a command.
var cloudForm = form[Cloud]{
	read: (*loader).cloud,
	print: func(from *Cloud) *tree.Node {
		if from.Name != "" {
			return tree.Text(from.Name)
		}
		return commandLine.print(&from.Command)
	},
	schema:  commandLine.schema,
	values:  "`aws`, `hetzner`, or a command",
	outline: cloudOutline,
}.comparedAs((*Cloud).String)

func (l *loader) cloud(v tree.Value, into *Cloud) {
	argv, at, ok := l.argv(v)
	if !ok {
		return
	}
	name := strings.ToLower(argv[0])
	switch builtIn := slices.Contains(cloudNames, name); {
	case builtIn && len(argv) > 1:
		l.Problem(at, v.Key, "%s takes no arguments: to pass some, write the full path of %s, then %[1]s and the arguments", name, cloudProgram)
		return
	case builtIn:
		argv = Command{l.cloudProgram(), name}
	case !strings.Contains(name, "/"): // hcloud and az are programs, but know no verbs
		l.Problem(at, v.Key, "expected aws, hetzner or the full path of a program, found %s", tree.Quote(argv[0]))
		return
	default:
		name = ""
	}
	if l.findProgram(v, at, argv) {
		*into = Cloud{name, argv}
	}
}

// cloudProgram returns the path of murakumo-cloud if it is beside this program, and otherwise its name.
func (l *loader) cloudProgram() string {
	self, err := os.Executable()
	if err != nil {
		return cloudProgram
	}
	beside := filepath.Join(filepath.Dir(self), cloudProgram)
	if (program.Rules{Lstat: l.Lstat, Readlink: l.readlink}).Check(beside) != nil {
		return cloudProgram
	}
	return beside
}

// cloudHookTimeout is the default of activate-timeout for a hook that calls a cloud. murakumo-ec2
// tries for that long. Killing such a hook does not end the move that it has begun.
const cloudHookTimeout = 55 * time.Second

// maxScript is the size of the largest hook that is searched for a cloud's client.
const maxScript = 256 << 10

// cloudClient matches a line that names the client or the API of a cloud before any comment.
var cloudClient = regexp.MustCompile(`(?m)^([^#\n]*[\s/"'(=;|&` + "`" + `])?` +
	`(murakumo-(ec2|cloud|attach-ec2-attach-interface)|aws|boto3|az|gcloud|hcloud|doctl|oci|openstack)([\s"'.]|$)|` +
	`^[^#\n]*//(169\.254\.169\.254|api\.hetzner\.cloud|api\.digitalocean\.com|compute\.googleapis\.com|management\.azure\.com)`)

// verifyLine matches a line that prints a place for the daemon, before any comment.
var verifyLine = regexp.MustCompile(`(?m)^[^#\n]*` + cloud.VerifyPrefix)

// callsCloud reports whether a command, or a script in it, names the client of a cloud. Nothing else
// tells a slow move from a hook that hangs.
func (l *loader) callsCloud(command Command) bool { return l.mentions(command, cloudClient) }

// mentions reports whether the program of a command, or a script in it, matches a pattern.
func (l *loader) mentions(command Command, pattern *regexp.Regexp) bool {
	for i, word := range command {
		if i == 0 && pattern.MatchString(word) {
			return true
		}
		if !filepath.IsAbs(word) {
			if strings.Contains(word, " ") && pattern.MatchString(word) { // sh -c
				return true
			}
			continue
		}
		if text, _, err := l.readFile(word, maxScript); err == nil && strings.HasPrefix(string(text), "#!") && pattern.Match(text) {
			return true
		}
	}
	return false
}

// namesClient reports whether any word of a command is the client of a cloud, as behind sudo or timeout.
// The word can be a mere argument, so this is enough to protect a resource, but changes no timeout.
func namesClient(command Command) bool { return slices.ContainsFunc(command, cloudClient.MatchString) }

// processTools ask about the processes of this host.
var processTools = []string{"systemctl", "service", "rc-service", "pgrep", "pidof"}

// sightOf returns what verify looks at. Without a sign of a cloud it is this host, so a repair never
// waits for a silent standby.
func (l *loader) sightOf(d *Duty) cloud.Sight {
	switch {
	case len(d.Verify) == 0:
		return cloud.SeesAny
	case slices.Contains(processTools, filepath.Base(d.Verify[0])):
		return cloud.SeesHost
	case l.callsCloud(d.Verify):
		return cloud.SeesCloud
	case d.HookStyle == StyleService:
		return cloud.SeesHost
	case d.Cloud.IsSet(), l.callsCloud(d.OnActivate), l.mentions(d.Verify, verifyLine):
		return cloud.SeesAny
	case namesClient(d.OnActivate), namesClient(d.Verify):
		return cloud.SeesAny
	}
	return cloud.SeesHost
}

// fitToCloud sets what follows from a cloud, or from a hook that calls one.
func (l *loader) fitToCloud(given map[string]tree.Value, d *Duty) {
	v, written := given["cloud"]
	for i := range d.VIPs { // a mistake in the key leads to no warning about the subnet
		d.VIPs[i].InCloud = d.Cloud.IsSet() || written && v.Text != ""
	}
	d.VerifySees = l.sightOf(d)
	if _, set := given["activate-timeout"]; !set && len(d.OnActivate) > 0 && (l.callsCloud(d.OnActivate) || d.VerifySees == cloud.SeesCloud) {
		d.ActivateTimeout = max(d.ActivateTimeout, min(cloudHookTimeout, cmp.Or(d.HookTimeout, cloudHookTimeout)))
	}
}
