package datadir

import "murakumo/internal/core/problem"

// Why the daemon does not use a data directory.
var (
	ownedByRoot = problem.DefineFault[ownership](problem.FaultRow{
		Code: "data-owned-by-root", Title: "the data directory belongs to root",
		Reason: "{path} belongs to root, and database servers do not run as root",
		Remedy: "Chown it to {user}.",
	})
	foreignLink = problem.DefineFault[ownership](problem.FaultRow{
		Code: "data-foreign-link", Title: "a link of another user leads to the data directory",
		Reason: "{path} leads to data of {user} by a link of user {other}",
		Remedy: "If that is right, make root the owner of the link {link}",
	})
	missingInForeign = problem.DefineFault[ownership](problem.FaultRow{
		Code: "data-directory-missing", Title: "the data directory is missing in a directory of another user",
		Reason: "{path} is missing in a folder of user {other}",
		Remedy: "Create it, and chown it to the user of the server.",
	})
	cannotCreate = problem.DefineFault[directoryError](problem.FaultRow{
		Code: "data-directory-denied", Title: "the data directory cannot be created",
		Reason: "{error}",
		Remedy: "If the data belong there, create a directory of {user} with the mode 700 at {path}",
	})
)

// Why data cannot be kept before a copy or a repair replaces them.
var (
	cannotSetAside = problem.DefineFault[problem.Failure](problem.FaultRow{
		Code: "data-not-set-aside", Title: "the present data cannot be moved before a copy",
		Reason: "keep the present data aside: {error}",
		Remedy: "Move the content of the folder to another place.",
	})
	atMountPoint = problem.DefineFault[problem.Failure](problem.FaultRow{
		Code: "data-at-mount-point", Title: "the data directory is a mount point, which a copy cannot rename",
		Reason: "{error}",
		Remedy: "Move the data into a directory below the mount point. " +
			"Otherwise the host cannot be a replica when it needs a copy, until you empty its data directory.",
	})
	cannotCreateKept = problem.DefineFault[directoryError](problem.FaultRow{
		Code: "kept-directory-denied", Title: "the directory for what a repair removes cannot be created",
		Reason: "{error}",
		Remedy: "If that is beside the data, create a directory of {user} with the mode 700 at {path}",
	})
	cannotKeep = problem.DefineFault[directoryError](problem.FaultRow{
		Code: "files-not-kept", Title: "the files that a repair removes cannot be kept",
		Reason: "{error}",
		Remedy: "Free some space there, or make {path} a link to a folder of {user} on another disk.",
	})
)

// The arguments of these rows.
type (
	// ownership is a data directory and the user of its server. Other is the ID of the user who has
	// a directory or the Link on the way there.
	ownership struct {
		Path, User, Link string
		Other            int
	}
	// directoryError is why a directory that belongs to a user cannot be used.
	directoryError struct {
		Path, User string
		Error      error
	}
)
