package redis

import (
	"strings"

	"murakumo/internal/database"
)

// countDenials reads the response to INFO errorstats, which Redis has since 6.2. Other errors are normal for
// some clients, such as NOSCRIPT, or ERR for a command that only later versions know.
func (conn *session) countDenials(info string) database.ErrorCount {
	if !strings.HasPrefix(info, "# Errorstats") {
		return database.ErrorCount{}
	}
	codes := []string{"NOPERM", "NOAUTH"}
	if !conn.wasRefused { // otherwise each poll adds one
		codes = append(codes, "WRONGPASS")
	}
	denials := database.ErrorCount{What: "logins or commands are denied (ACL LOG may show which)"}
	for _, code := range codes {
		n, _ := parseNumber(strings.TrimPrefix(firstField(info, "errorstat_"+code), "count="))
		denials.Total += n
	}
	return denials
}
