// Package keepalived translates a keepalived.conf into the configuration of Murakumo. Read returns
// the statements of the file, and Translate decides what replaces them. Neither opens a file: the
// caller does that, and knows the host. Differences compares the result with the Dump of a running keepalived.
//
// Each word of the file is translated or reported. The methods of Statement mark what the
// translation uses, and translator.report makes a remark of all the rest. So read a word with them
// only if it reaches the result, and look at it in Words otherwise.
package keepalived
