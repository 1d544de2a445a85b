package changeover

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"murakumo/internal/config"
)

// This file tries the checks in a unit like that of the daemon. In the operator's shell they would have other variables, limits and rights.

// PrintTrialsCommand is the hidden command that runs in that unit.
const PrintTrialsCommand = "print-trials"

// lifecycle matches the settings of a unit that are about its start and end, and not about what its processes may do.
var lifecycle = regexp.MustCompile(`^(Exec(Start|Stop|Reload|Condition).*|Type|Notify.*|Restart.*|Watchdog.*|Timeout.*|SuccessExitStatus|` +
	`FileDescriptorStore.*|RuntimeDirectory.*|Standard.*|PIDFile|RemainAfterExit|StartLimit.*|.*Action)$`)

// trialProperties returns the flags of systemd-run for the settings of a unit with its drop-ins.
func trialProperties(text []byte) (flags []string, _ error) {
	options, err := unit.DeserializeOptions(bytes.NewReader(text))
	for _, o := range options {
		if o.Section == "Service" && !lifecycle.MatchString(o.Name) {
			flags = append(flags, "--property="+o.Name+"="+strings.ReplaceAll(o.Value, "\\\n", " "))
		}
	}
	return flags, err
}

// runTrialsInUnit is runTrials with the settings of the daemon's unit.
func runTrialsInUnit(ctx context.Context, trials []trial) (failures []string, _ error) {
	text, err := exec.CommandContext(ctx, "systemctl", "cat", "murakumo").Output()
	if err != nil {
		return nil, fmt.Errorf("systemctl cat murakumo: %w", err)
	}
	flags, err := trialProperties(text)
	if err != nil {
		return nil, fmt.Errorf("read the unit murakumo: %w", err)
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	// A file, because a pipe would need D-Bus, which some hosts lack.
	out, err := os.CreateTemp("/run", "murakumo-trials-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(out.Name())
	defer out.Close()
	name := fmt.Sprintf("murakumo-trials-%d", os.Getpid()) // an earlier unit stays while a service runs that a check has started
	flags = append(flags, "--unit="+name, "--collect", "--property=Type=oneshot",
		"--property=StandardOutput=file:"+out.Name(), "--property=StandardError=journal", self, PrintTrialsCommand)
	if said, err := exec.CommandContext(ctx, "systemd-run", flags...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("a unit with the settings of murakumo.service has failed (%w): %s", err, bytes.TrimSpace(said))
	}
	if err := json.NewDecoder(out).Decode(&failures); err != nil {
		return nil, fmt.Errorf("read the results: %w", err)
	}
	if len(failures) != len(trials) {
		return nil, errors.New("the configuration has other checks in the unit of the daemon")
	}
	return failures, nil
}

// PrintTrials prints the results of runTrials as JSON.
func PrintTrials(ctx context.Context, out io.Writer) error {
	cfg, err := config.Load(config.DefaultPath, config.Options{})
	if err != nil {
		return err
	}
	failures, err := runTrials(ctx, trialsOf(cfg))
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(failures)
}
