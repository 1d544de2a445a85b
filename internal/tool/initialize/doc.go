// Package initialize is `murakumo init`. It inspects this host, asks the cluster, checks and writes
// the files, starts the daemon, and prints the next steps. Package setup decides what the files say.
//
// [Run] takes one of three ways: command.init for a new host, command.initAgain for a host that is
// set up, and command.initFrom for a keepalived.conf. Each way writes no file before all of its
// checks have passed.
package initialize
