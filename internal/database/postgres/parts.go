package postgres

import (
	"time"

	"murakumo/internal/database/datadir"
)

// New returns the server with this data directory. The server need not run, and the directory may
// be empty.
//
// Each part depends only on parts above it.
func New(o Options) *Server {
	s := &Server{Options: o}
	opts, background := &s.Options, &s.background

	// The files and processes of the server, and connections to it.
	install := &installation{}
	data := &dataDir{Dir: &datadir.Dir{
		Path:          o.DataDir,
		Programs:      []string{"postgres", "pg_basebackup"},
		StateDir:      o.StateDir,
		OnSetAside:    o.OnCopyStart,
		WaitForDaemon: o.Attend,
		Log:           o.Log,
	}}
	poll := &pollState{}
	control := &controlFile{install: install, data: data, poll: poll}
	process := &serverProcess{install: install, data: data}
	local := &localConnector{data: data, process: process}
	remote := &remoteConnector{opts: opts, install: install, data: data}

	// Configuration and accounts.
	validator := &configValidator{install: install, data: data, local: local}
	settings := &settingsEditor{data: data, process: process, local: local, validator: validator}
	unit := &systemdUnit{install: install, data: data, process: process}
	access := &accessRules{opts: opts, install: install, data: data, process: process, unit: unit}
	roles := &roleManager{opts: opts, local: local, access: access}

	// What the data contain, and what a start needs.
	timelines := &timelineFiles{data: data}
	backup := &restoredBackup{data: data, timelines: timelines}
	status := &statusReader{opts: opts, data: data, timelines: timelines}
	limits := &limitManager{
		opts:     opts,
		install:  install,
		data:     data,
		control:  control,
		process:  process,
		local:    local,
		settings: settings,
	}
	copies := &slotCopies{}
	slotInstaller := &slotInstaller{install: install, data: data, copies: copies}
	slotCopier := &slotCopier{
		opts:          opts,
		background:    background,
		data:          data,
		process:       process,
		local:         local,
		remote:        remote,
		validator:     validator,
		settings:      settings,
		copies:        copies,
		slotInstaller: slotInstaller,
		restarts:      slotRestarts{at: map[string]time.Time{}},
	}
	disks := &diskLayout{opts: opts, data: data}
	launcher := &launcher{
		opts:          opts,
		background:    background,
		install:       install,
		data:          data,
		process:       process,
		local:         local,
		settings:      settings,
		unit:          unit,
		timelines:     timelines,
		limits:        limits,
		slotInstaller: slotInstaller,
		disks:         disks,
	}
	archive := &archiveFetcher{data: data, remote: remote, status: status, disks: disks}
	preflight := &copyPreflight{
		install:   install,
		data:      data,
		validator: validator,
		access:    access,
		disks:     disks,
	}

	// Changes of role.
	halter := &halter{
		opts:       opts,
		data:       data,
		process:    process,
		local:      local,
		validator:  validator,
		settings:   settings,
		access:     access,
		timelines:  timelines,
		status:     status,
		limits:     limits,
		slotCopier: slotCopier,
		launcher:   launcher,
		archive:    archive,
	}
	follower := &follower{
		opts:       opts,
		install:    install,
		data:       data,
		remote:     remote,
		settings:   settings,
		timelines:  timelines,
		slotCopier: slotCopier,
		archive:    archive,
		preflight:  preflight,
		halter:     halter,
	}
	syncGroup := &syncGroupSetter{opts: opts, local: local, settings: settings, roles: roles, backup: backup}
	promoter := &promoter{
		opts:       opts,
		background: background,
		local:      local,
		settings:   settings,
		roles:      roles,
		timelines:  timelines,
		halter:     halter,
		follower:   follower,
	}
	stopper := &plannedStopper{opts: opts, process: process, local: local, validator: validator}
	copier := &copier{
		opts:      opts,
		data:      data,
		process:   process,
		remote:    remote,
		disks:     disks,
		launcher:  launcher,
		preflight: preflight,
	}
	repairer := &repairer{
		opts:       opts,
		install:    install,
		data:       data,
		control:    control,
		process:    process,
		remote:     remote,
		timelines:  timelines,
		slotCopier: slotCopier,
		launcher:   launcher,
		preflight:  preflight,
		halter:     halter,
	}

	// Observation and upkeep.
	readiness := &readinessChecker{
		install:   install,
		data:      data,
		process:   process,
		local:     local,
		validator: validator,
		limits:    limits,
	}
	observer := &runningObserver{
		background: background,
		poll:       poll,
		access:     access,
		roles:      roles,
		backup:     backup,
		status:     status,
		limits:     limits,
		copies:     copies,
		halter:     halter,
		follower:   follower,
		readiness:  readiness,
	}
	poller := &poller{
		opts:       opts,
		install:    install,
		data:       data,
		poll:       poll,
		control:    control,
		process:    process,
		local:      local,
		backup:     backup,
		slotCopier: slotCopier,
		halter:     halter,
		observer:   observer,
	}
	reconciler := &reconciler{
		opts:       opts,
		data:       data,
		poll:       poll,
		control:    control,
		process:    process,
		local:      local,
		settings:   settings,
		access:     access,
		roles:      roles,
		backup:     backup,
		copies:     copies,
		slotCopier: slotCopier,
		disks:      disks,
	}
	survey := &needsSurvey{local: local}
	examiner := &examiner{
		opts:      opts,
		data:      data,
		local:     local,
		validator: validator,
		settings:  settings,
		copies:    copies,
		survey:    survey,
	}

	s.install = install
	s.data = data
	s.poll = poll
	s.process = process
	s.local = local
	s.remote = remote
	s.validator = validator
	s.access = access
	s.roles = roles
	s.backup = backup
	s.limits = limits
	s.slotCopier = slotCopier
	s.disks = disks
	s.preflight = preflight
	s.halter = halter
	s.follower = follower
	s.syncGroup = syncGroup
	s.promoter = promoter
	s.stopper = stopper
	s.copier = copier
	s.repairer = repairer
	s.readiness = readiness
	s.poller = poller
	s.reconciler = reconciler
	s.examiner = examiner
	return s
}
