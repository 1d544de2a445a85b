package program

import "murakumo/internal/core/problem"

// A program reports faults in its own words, so its rows only say which line it has printed.
var (
	printedFault = problem.DefineFault[printed](problem.FaultRow{
		Code: "program-fault", Title: "a program has printed the line `fault`", Reason: "{text}",
	})
	printedUnready = problem.DefineFault[printed](problem.FaultRow{
		Code: "program-unready", Title: "a program has printed the line `unready`", Reason: "{text}",
	})
	printedBusy = problem.DefineFault[printed](problem.FaultRow{
		Code: "program-busy", Title: "a program has printed the line `busy`", Reason: "{text}",
	})
)

var acksOverruled = problem.DefineFault[replicaCount](problem.FaultRow{
	Code: "replicas-overruled", Title: "something keeps raising the number of replicas that writes need",
	Reason: "something keeps setting the server to need {replicas} replicas for a write",
	Remedy: "Stop what sets that, such as a configuration tool. The daemon owns this setting: with Redis, it is min-replicas-to-write.",
})

type replicaCount struct{ Replicas int }

// printed is the rest of a line after its first word.
type printed struct{ Text string }

// parseFault returns the fault of a line. A line without a reason reports none.
func parseFault(row problem.TypedFault[printed], reason string) problem.Faults {
	if reason == "" {
		return nil
	}
	return row.With(printed{Text: reason})
}
