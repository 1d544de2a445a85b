// Package database decides which server of a replicated database accepts writes, and whom the others follow.
//
// A server fits if it can do this:
//
//   - It is told whether it is the primary or a replica, and does not choose that itself. MongoDB, Galera and Redis Cluster elect their
//     primary: a check of the role and a plain vip follow their choice.
//   - Each start can be one as a replica that follows nobody.
//   - A replica can stop receiving, apply everything that it has, and then report how far its data go, as a number that grows with each write.
//   - It follows the host that it is told, and can replace its data by a copy of that one's.
//   - Its data can store the number of the last promotion, and replicas get that with them.
//   - A primary can be ended at once, whatever it does.
//   - To lose no confirmed commit, a primary has to wait for chosen replicas before it confirms one, without a time limit.
//
// It promises that no transaction is lost whose commit was confirmed by as many replicas as the configuration asks
// for, whatever hosts, network, daemons and clocks do. The promise does not depend on stopping an old primary in time:
// after a takeover, too few replicas follow that one to confirm anything.
//
// [Step] contains the rules. It is pure: a state, the time and an event in, a state and effects out. [Driver] owns
// the goroutine and the timers. A [Server] is one kind of database server on this host, and decides nothing.
//
// The arbiter stores a [Note] in the value of the lease. So the host that takes the lease takes the note with it, and no
// earlier holder can change it any more.
//
//  1. Before a server reports its position, it stops receiving.
//  2. It does not start to receive again by itself, also after a restart.
//  3. A takeover needs reports from so many hosts of each group that at least one of them has every confirmed transaction.
//     The last primary has them all, if its daemon has run since then: it has seen that nothing of its log was lost.
//  4. The new primary contains every transaction of the last one that a report has. It fetches what it lacks.
//  5. No timeline number is used twice.
//  6. The new holder of the lease owns the note before it asks for reports.
//  7. A new group is in the note before a commit waits for it.
//  8. The old group stays there until the new one has everything.
//  9. Replicas follow only the primary of the note.
//  10. A host never obeys a token that is lower than an earlier one.
//  11. Each server starts as a replica.
//  12. Data count only with proof, also on the own host: they are from a known promotion, and have not gone back. See [Judge].
//  13. The timeline counts before the place in it.
//  14. Before a host follows, it reads the newest note, not an older one.
//  15. Histories are compared before a server connects: it would confirm commits that it does not have.
//  16. Only replicas that were told to follow this promotion confirm commits.
//  17. A host is repaired, or its data are replaced, only when no group counts on it, or when commits wait for that (strict).
//  18. A host that reports its position ends a takeover of its own.
//  19. If the note may be older than the last one, a takeover needs all data hosts. The note and the marks name them.
//  20. No server starts again as a primary by itself: clients would see what no replica has.
//  21. No log is deleted unless it ends where this host reported.
//  22. A restored backup neither counts nor is changed until an operator has chosen or replaced it.
//  23. No repair removes what its host knows to be confirmed, unless that was given up. This holds also if another rule fails. See [Mark].
//  24. During a pause, no effect starts, stops or changes a server. Only one that is still the primary of the note gets the lease.
//
// Nothing is remembered that can be asked: a look returns what the server does, and an error means that the order may have been
// carried out, or will be. So only a server that has confirmed a group counts as one that waits for it, until a look shows something else.
//
// A replica that would fail to take over says so while all works, see [Status.Unready]. Others go first, but if its data count, it is never refused the last chance.
//
// Among the hosts that may take over, a replica that applies its log late goes last, see [State.Late]. Without sets, it also leaves the group
// while enough others follow. A planned move is prepared while the primary still serves, see [Handover].
//
// A replica whose settings leave out rows confirms nothing until it has another copy, see [Status.Partial].
//
// The model in model_test.go plays random faults against these rules.
package database
