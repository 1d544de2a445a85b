package mysql

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/database/dbreport"
)

// This file finds the settings that should be equal on all hosts, and what the clients need of a host.

// mayDiffer reports whether hosts may have different values of a setting. The name is in the
// dialect of MySQL 8.
var mayDiffer = regexp.MustCompile(strings.Join([]string{
	// Paths.
	`(dir|_file|_index|_directory|socket)$`, `^(log_error|log_basename|ssl_(ca|capath|cert|key|crl|crlpath))$`,
	// The host's role in replication.
	`^(server_id|gtid_domain_id|bind_address|log_bin|relay_log|ignore_db_dirs|replica_net_timeout)$`, `^(report|rpl_semi_sync|clone)(_|$)`,
}, "|")).MatchString

// isSize reports whether a setting belongs into [dbreport.Settings.Sizes].
var isSize = regexp.MustCompile(`^(innodb_buffer_pool_\w+|key_buffer_size)$`).MatchString

// allSettings returns a row for each setting: its name, its value, whether the value is not free text,
// and whether it was persisted.
func (c *session) allSettings(ctx context.Context) ([][]string, error) {
	_, rows, err := c.query(ctx, c.either(
		"SELECT variable_name, global_value, variable_type <> 'VARCHAR', 0 FROM information_schema.system_variables WHERE variable_scope <> 'SESSION ONLY'",
		`SELECT variable_name, variable_value, max_value <> '0' OR variable_value IN ('ON', 'OFF'), variable_name IN (SELECT variable_name FROM performance_schema.persisted_variables)
		 FROM performance_schema.global_variables JOIN performance_schema.variables_info USING (variable_name)`))
	return rows, err
}

// comparableSettings returns the settings that the option files name, with the running server's
// values, and its plugins. Only the server knows which names are settings, and how values are
// spelled.
func (ex *examiner) comparableSettings(ctx context.Context, c *session) (dbreport.Settings, error) {
	named := map[string]bool{}
	for _, x := range ex.install.readOptions().settings {
		name := synonyms.Replace(x.Name)
		named[name] = true
		named[strings.TrimPrefix(name, "skip_")] = true
	}
	for _, r := range requiredOf(c.maria, inOptionFile...) { // our option file overrides them
		delete(named, synonyms.Replace(string(r.name)))
	}
	rows, err := c.allSettings(ctx)
	if err != nil {
		return dbreport.Settings{}, err
	}
	_, plugins, err := c.query(ctx,
		"SELECT plugin_name, plugin_status FROM information_schema.plugins WHERE plugin_library IS NOT NULL")
	all := map[string]dbreport.Choice{}
	for _, row := range rows {
		name := strings.ToLower(row[0])
		if same := synonyms.Replace(name); (named[same] || row[3] == "1") && !mayDiffer(same) {
			all[name] = dbreport.Choice{Setting: dbreport.Setting{Value: row[1]}, Typed: row[2] == "1", IsSize: isSize(same)}
		}
	}
	for _, row := range plugins {
		if name := strings.ToLower(row[0]); !mayDiffer(name) {
			all["the plugin "+name] = dbreport.Choice{Setting: dbreport.Setting{Value: row[1]}, Typed: true}
		}
	}
	return dbreport.NewSettings(ex.opts.Keys()[0], all), err
}

// loginPlugins reports for the plugin of each account for remote clients whether it is loaded. Accounts
// are replicated, and plugins are not. It returns nil if the server does not tell: mysql.user can be
// locked, or outdated after an upgrade.
func loginPlugins(ctx context.Context, c *session) map[string]bool {
	_, accounts, err := c.query(ctx, "SELECT DISTINCT plugin, host FROM mysql.user")
	if err != nil {
		return nil
	}
	_, active, err := c.query(ctx, "SELECT plugin_name FROM information_schema.plugins WHERE plugin_status = 'ACTIVE'")
	if err != nil {
		return nil
	}
	has := map[string]bool{}
	for _, account := range accounts {
		name := strings.ToLower(account[0])
		isLocal := slices.Contains([]string{"", "localhost", "127.0.0.1", "::1"}, account[1]) // roles have no host
		if !isLocal && isPluginName(name) && name != "mysql_no_login" && len(has) < maxPlugins {
			has["the plugin "+name] = slices.ContainsFunc(active, func(row []string) bool { return strings.EqualFold(row[0], name) })
		}
	}
	return has
}

// maxPlugins bounds the messages between hosts.
const maxPlugins = 50

// isPluginName reports whether a name may leave this host.
var isPluginName = regexp.MustCompile(`^\w{1,64}$`).MatchString

// connectionLimit returns [dbreport.Supplies.Limits], or nil if the server does not tell.
func connectionLimit(ctx context.Context, c *session) map[string]dbreport.Limit {
	connected, err := c.value(ctx, "SHOW GLOBAL STATUS LIKE 'Threads_connected'")
	if err != nil {
		return nil
	}
	allowed, err := c.value(ctx, "SELECT @@global.max_connections")
	if err != nil {
		return nil
	}
	return map[string]dbreport.Limit{"max_connections": {Allowed: number(allowed), Used: number(connected)}}
}
