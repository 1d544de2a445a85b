// Command many measures what many aliases cost and how fast they move, with Murakumo and
// keepalived in turns. Each alias has one virtual IP, and each program its default times. The
// hosts are network namespaces on a bridge (root).
//
//	make bench-many
//	go run ./test/many -case '^200$' -measure stop,death murakumo
package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/test/lab"
)

var (
	murakumo = flag.String("murakumo", "bin/murakumo", "the program")
	only     = flag.String("case", "", "run only the cases that match this regular expression")
	wanted   = flag.String("measure", "idle,busy,stop,death", "what to measure")
	period   = flag.Duration("for", 30*time.Second, "how long to measure idle and busy hosts")
	logs     = flag.Bool("logs", false, "print the logs of the programs")
)

// load is what the hosts are configured with.
type load struct {
	title     string
	aliases   int
	checked   bool // each alias has a TCP check of a port of its own
	exclusive bool // there are three hosts, and all vote
}

var loads = []load{
	{title: "20", aliases: 20},
	{title: "200", aliases: 200},
	{title: "1,000", aliases: 1000},
	{title: "200 with checks", aliases: 200, checked: true},
	{title: "1,000 with checks", aliases: 1000, checked: true},
	{title: "200 exclusive", aliases: 200, exclusive: true},
	{title: "500 exclusive", aliases: 500, exclusive: true},
}

// measurement fills some columns of the table. It begins when one host has all addresses.
type measurement struct {
	name    string
	columns []string
	run     func(c *cluster, active *host) []string
}

var measurements = []measurement{
	{"idle", []string{"CPU, active", "CPU, standby", "packets/s", "memory"}, (*cluster).idle},
	{"busy", []string{"moves with all CPUs busy"}, (*cluster).busy},
	{"stop", []string{"stop: median gap", "longest gap", "all moved"}, (*cluster).stop},
	{"death", []string{"host dies: all back"}, (*cluster).death},
}

func main() {
	if len(os.Args) == 3 && os.Args[1] == "serve" { // on a host
		serve(os.Args[2])
	}
	flag.Parse()
	os.Unsetenv("GOGC") // it may be meant for the compiler
	names := flag.Args()
	if len(names) == 0 {
		names = []string{"keepalived", "murakumo"}
	}
	filter := regexp.MustCompile(*only)
	chosen := slices.DeleteFunc(measurements, func(m measurement) bool { return !strings.Contains(*wanted, m.name) })

	head := []string{"aliases", "program"}
	for _, m := range chosen {
		head = append(head, m.columns...)
	}
	printRow(head)
	printRow(slices.Repeat([]string{"---"}, len(head)))
	for _, load := range loads {
		for _, name := range names {
			if !filter.MatchString(load.title) || name == "keepalived" && !load.suitsKeepalived() {
				continue
			}
			row := []string{load.title, name}
			log := lab.Use(func(l *lab.Lab) {
				c := newCluster(l, load, contenders[name])
				for _, m := range chosen {
					row = append(row, m.run(c, c.settle())...)
				}
			})
			if *logs {
				fmt.Fprint(os.Stderr, log)
			}
			printRow(row)
		}
	}
}

func printRow(cells []string) { fmt.Println("| " + strings.Join(cells, " | ") + " |") }
