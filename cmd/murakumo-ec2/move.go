package main

import (
	"context"
	"os"
	"strings"
	"sync"
	"time"

	"murakumo/internal/ec2"
)

// moveFlags are the flags of the commands that move resources.
type moveFlags struct {
	Expect string   `placeholder:"HOLDER|none" help:"Take it only from this holding (the id of an attachment, …), or only if no host has it. Otherwise: exit status 4."`
	Token  string   `placeholder:"N|transition" help:"Write this number as the tag murakumo:token, for people to read; transition is the hook's own, MURAKUMO_TRANSITION. Permission: ec2:CreateTags."`
	DryRun bool     `help:"Test the permissions, and change nothing."`
	Hook   []string `arg:"" optional:"" name:"ADDRESS NAME STATUS" help:"The arguments of a hook. On inactive and unhealthy the resource is never taken."`
	cloud
}

// releaseFlags are for resources that can be released without being taken.
type releaseFlags struct {
	DetachOnInactive bool `help:"As a hook on inactive or unhealthy: release the resource if it is here."`
}

const hookHelp = `
As a hook of murakumo: the daemon appends ADDRESS NAME STATUS, and the time limit is 55 seconds. On inactive and unhealthy nothing happens, or with --detach-on-inactive the resource is released.

Exit status: 0 it is here (or there was nothing to do), 1 it is not, 2 usage error, 4 another host took it, or --expect did not match.`

// moveOptions are the differences between the commands.
type moveOptions struct {
	holdingPrefix string // of the IDs that --expect takes, "" for any
	release       bool   // as a hook on inactive or unhealthy
	forceAfter    time.Duration
	isList        bool   // --json prints a list
	afterwards    func() // runs when a resource is here; may be nil
}

// parse returns the rules and the number for the tag.
func (m *moveFlags) parse(o moveOptions) (rules ec2.Rules, token string, err error) {
	rules.ForceAfter = o.forceAfter
	switch {
	case m.Expect == "none":
		rules.Expect = new(string)
	case m.Expect != "":
		rules.Expect = &m.Expect
		if o.holdingPrefix != "" {
			if err := validateID("--expect", m.Expect, o.holdingPrefix); err != nil {
				return rules, "", err
			}
		}
	}
	token = m.Token
	if token == "transition" && m.DryRun {
		token = "0"
	}
	if token == "transition" {
		if token = os.Getenv("MURAKUMO_TRANSITION"); token == "" {
			return rules, "", usagef("--token transition: MURAKUMO_TRANSITION is not set; only hooks have it")
		}
	}
	if strings.Trim(token, "0123456789") != "" || len(token) > 20 {
		return rules, "", usagef("--token %q: expected a number, or transition", m.Token)
	}
	return rules, token, nil
}

// move moves all selected resources at the same time.
func (m *moveFlags) move(ctx context.Context, e *env, selected selection, o moveOptions) error {
	if err := selected.validate(); err != nil {
		return err
	}
	rules, token, err := m.parse(o)
	if err != nil {
		return err
	}
	purpose, err := ec2.HookPurpose(m.Hook, o.release)
	if err != nil {
		return usage{err}
	}
	if purpose == ec2.ToDoNothing && !m.DryRun {
		if m.JSON {
			return m.print(e, []ec2.Report{{Outcome: ec2.NothingToDo}}, o.isList)
		}
		return e.text(strings.Join(m.Hook[1:], ": ") + ": nothing to do\n")
	}
	rules.Release = purpose == ec2.ToRelease
	timeout := defaultTimeout
	if len(m.Hook) > 0 {
		timeout = hookTimeout
	}
	return m.connect(ctx, e, timeout, func(ctx context.Context, s *ec2.Session) error {
		resources, err := selected.resources(ctx, s)
		if err != nil {
			return err
		}
		if m.DryRun {
			return m.dryRun(ctx, e, s, resources, token)
		}
		reports := make([]ec2.Report, len(resources))
		var wg sync.WaitGroup
		for i, r := range resources {
			wg.Go(func() { reports[i] = s.EC2.Move(ctx, r, rules) })
		}
		wg.Wait()
		isHere := false
		for i, r := range reports {
			isHere = isHere || r.Outcome == ec2.Taken || r.Outcome == ec2.AlreadyOurs
			if r.Outcome == ec2.Taken && token != "" {
				if err := s.EC2.WriteToken(ctx, resources[i], token); err != nil {
					e.warn(err.Error())
				}
			}
		}
		if isHere && o.afterwards != nil {
			o.afterwards()
		}
		return m.print(e, reports, o.isList)
	})
}

// report is the form of an [ec2.Report] for programs.
type report struct {
	Resource string      `json:"resource,omitempty"`
	Outcome  ec2.Outcome `json:"outcome"`
	Target   string      `json:"target,omitempty"`
	Holder   string      `json:"holder,omitempty"`
	Previous *previous   `json:"previous,omitempty"`
	Forced   bool        `json:"forced"`
	Seconds  float64     `json:"seconds"`
	Error    string      `json:"error,omitempty"`
}

type previous struct {
	Holder string `json:"holder"`
	Who    string `json:"who,omitempty"`
}

// print prints the reports and returns the exit status.
func (m *moveFlags) print(e *env, reports []ec2.Report, isList bool) error {
	status := statusDone
	var all []report
	var text strings.Builder
	for _, r := range reports {
		j := report{Resource: r.Resource, Outcome: r.Outcome, Target: r.Target, Holder: r.Holding, Forced: r.Forced, Seconds: r.Duration.Round(time.Millisecond).Seconds()}
		if r.Previous.ID != "" && r.Outcome != ec2.AlreadyOurs {
			j.Previous = &previous{r.Previous.ID, r.Previous.Owner}
		}
		switch {
		case r.Err == nil:
			text.WriteString(r.String() + "\n")
		default:
			j.Error = r.Err.Error()
			e.message("error: " + r.String() + ": " + j.Error)
			if r.Outcome == ec2.Failed {
				status = statusFailed
			} else if status == statusDone {
				status = statusLost
			}
		}
		all = append(all, j)
	}
	var value any = all
	if !isList {
		value = all[0]
	}
	if err := e.print(m.common, value, text.String()); err != nil {
		return err
	}
	return exit(status)
}

// dryRun prints which permissions there are.
func (m *moveFlags) dryRun(ctx context.Context, e *env, s *ec2.Session, resources []ec2.Resource, token string) error {
	type permission struct {
		Resource string `json:"resource"`
		Name     string `json:"permission"`
		Allowed  *bool  `json:"allowed"` // null: not tested
		Reason   string `json:"reason,omitempty"`
	}
	all := []permission{}
	status := statusDone
	var refused, text strings.Builder
	for _, r := range resources {
		for _, p := range s.EC2.Permissions(ctx, r, token) {
			j := permission{Resource: r.Name(), Name: p.Name, Reason: p.Untested}
			line, to := "not tested: "+p.Untested, &text
			if p.Untested == "" {
				line, j.Allowed = "allowed", new(p.Err == nil)
			}
			if p.Err != nil {
				status, j.Reason = statusFailed, p.Err.Error()
				line, to = "no: "+j.Reason, &refused
			}
			all = append(all, j)
			to.WriteString(r.Name() + ": " + p.Name + ": " + line + "\n")
		}
	}
	// What is missing comes first: mrkmctl doctor shows one line.
	if err := e.print(m.common, all, refused.String()+text.String()); err != nil {
		return err
	}
	return exit(status)
}
