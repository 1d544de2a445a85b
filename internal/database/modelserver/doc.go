// Package modelserver is a fake of database servers, for tests only. The model of the rules and
// the simulation of whole nodes both run on it.
//
// A primary writes a log on a timeline. Replicas stream that log and acknowledge it, and a commit
// is confirmed when enough replicas of the sync group have done so. The servers behave as
// PostgreSQL does, unless a [Product] chooses otherwise.
//
// Nothing happens by itself, and no method blocks or locks. The caller moves data with
// [Cluster.Stream] and [Cluster.DeliverAck], and repeats a call that returns [ErrPending]. Time,
// network and chance come from a [World].
//
// Hosts are numbered from 0; see [Addr]. Fields are exported so that a test can damage a server.
package modelserver
