// Package keepalived judges murakumo init --from by behaviour. Each file in testdata has a keepalived.conf and a story. The story
// is played under real keepalived, and again after the hosts have changed over by the commands that init prints. Both have to do
// what the story says. make test plays the files in testdata/quick, and make soak those in testdata/long, too.
//
// A file is a txtar archive:
//
//	keepalived.conf   <x|y|z> stands for x on the host a, y on b and z on c. They have 10.0.0.1, 10.0.0.2 and 10.0.0.3
//	story             events, each followed by indented lines with what it leads to
//	remarks           what init has printed about the file, on any host
//
// Further parts are scripts in /etc/keepalived, beside those of testdata/scripts. One with the name nobodys belongs to the user
// nobody. Each host has the services app and pool. The events are:
//
//	all start [without app]    all hosts lose their power, and boot one after the other, a first
//	all start in turn          the same, but the others wait until a is sure to win against equal hosts
//	all start at once          they start together, and only the holders count: who is faster is a race
//	a dies, a boots [without app]
//	app dies on a, app returns on a
//	app restarts on a          it fails for 0.6 s, beginning with the next check
//	the daemon stops on a, the daemon starts on a
//	the link goes down on a, the link comes up on a
//	on a: COMMAND, on all: COMMAND
//	a client connects to 10.0.0.100:7007, the client writes
//
// Clients have 10.0.0.50 and fd00::50. At port 7007, each host and a further server, 10.0.0.60, answer with their names.
//
// After each event, the two runs are also compared with each other: the addresses and routes in the kernel of each host, and what
// clients get at each virtual IP, from port 7007 and by HTTP from port 80. A story has only the lines in which they differ.
//
// A line that begins with "keepalived:" or "murakumo:" is true of that program only. Such a difference needs a remark, and a
// remark needs a difference, unless it says "as in keepalived". How long something takes is no difference.
//
// -update records what both programs do, -programs FOLDER tries another build, and -stories FOLDER plays the files *.txt there, whose
// virtual IPs have to be like 10.0.x.1xx or fd00::1xx. The sandbox reads folders in /var/cache/murakumo-e2e, and can also write to
// those in bin, which git ignores.
//
//	test/sandbox/run env MURAKUMO_SOAK=true go test ./test/e2e/keepalived -run TestStories/weight -update
package keepalived
