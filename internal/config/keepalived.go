package config

import (
	"regexp"
	"slices"

	"murakumo/internal/config/tree"
)

// keepalivedManual is the section of the manual for files of keepalived.
const keepalivedManual = `"From keepalived" in /usr/share/doc/murakumo/start/migration.md`

// keepalivedWords has what to write instead of words of keepalived.
var keepalivedWords = map[string]string{
	"virtual_ipaddress":  "write vip in an alias",
	"interface":          "remove it, because the subnet decides, or write it after the address: vip: 10.0.0.100/24 eth0",
	"notify_master":      "write on-activate in an alias",
	"notify_backup":      "write on-inactivate in an alias",
	"notify_fault":       "write on-fault in an alias",
	"notify_stop":        "write on-shutdown in an alias",
	"track_script":       "write check in an alias",
	"vrrp_script":        "write check in an alias",
	"state":              "write priority in an alias: master, secondary or backup",
	"virtual_router_id":  "remove it, because the name of the alias identifies the service",
	"advert_int":         "write takeover-after in an alias",
	"nopreempt":          "remove it, because this is the default",
	"preempt_delay":      "write preempt in an alias",
	"authentication":     "write auth-key",
	"auth_pass":          "write auth-key",
	"unicast_peer":       "write initial-nodes",
	"unicast_src_ip":     "write host",
	"vrrp_instance":      "write alias",
	"vrrp_sync_group":    "write one alias with several vip",
	"virtual_server":     "write proxy",
	"real_server":        "write proxy",
	"smtp_server":        "write host in notification",
	"smtp_alert":         "write notification",
	"notification_email": "write recipients in notification",
}

// aliasOnly are the keys of an alias but its name. People search them at the top level, too.
var aliasOnly []string

func init() { aliasOnly = names(aliasKeys[1:]) } // their rows refer to meant

// meant returns what to write instead of an unknown key, to follow "unknown key".
func meant(word, path string, known []string) string {
	if here := keepalivedWords[word]; here != "" {
		return " of keepalived: " + here + " (" + keepalivedManual + ")"
	}
	switch {
	case path == word && slices.Contains(aliasOnly, word):
		return ": it belongs to an alias, as in alias: [{name: db, " + word + ": …}]"
	case word == "command":
		return ": a program that checks the service is the check of an alias, as in check: /usr/bin/killall -0 haproxy"
	}
	return tree.Meant(word, known)
}

// keepalivedBlock matches the first line of a block in a keepalived.conf.
var keepalivedBlock = regexp.MustCompile(`(?m)^[ \t]*(global_defs|vrrp_instance|vrrp_script|vrrp_sync_group|virtual_server)\b[^:\n]*\{?[ \t]*$`)

// isKeepalived reports a configuration of keepalived, which would cause many mistakes of YAML.
func (l *loader) isKeepalived(src *tree.Source) bool {
	at, ok := src.Find(keepalivedBlock)
	if ok {
		l.Problem(at, "", "this is a configuration of keepalived: murakumo init --from %s translates it for this host, see %s", src.Name, keepalivedManual)
	}
	return ok
}
