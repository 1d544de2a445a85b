package main

// abbreviated has the long flags that can be shortened, by the release that added them. The first
// release that accepted an abbreviation decides its meaning, so scripts keep working. Never change
// a list: a new flag is written out, or goes into a new list at the end.
var abbreviated = [][]string{
	{ // files of 0.7
		"help", "version", "schema", "config", "auth-key", "host", "alias", "initial-nodes", "daemon",
		"working-dir", "socket", "log-path", "log-level", "address", "port", "resolver", "max-ip-num",
		"domain", "enable-cache", "gossip-port", "gossip-node-lifetime", "gossip-send-interval",
		"gossip-receive-timeout", "ping-init-nodes", "gossip-start-delay",
		"join", "service", "vip", "check", "force", "root",
	},
	{"postgres", "mysql", "program", "voters", "from", "peers"}, // files of 0.8
	{"cloud", "redis"}, // files of 0.10
}
