package redis

import (
	"strings"

	"murakumo/internal/database"
)

// countDenials reads the response to INFO errorstats, which Redis has since 6.2. Other errors are normal for
// some clients, such as NOSCRIPT, or ERR for a command that only later versions know.
func countDenials(info string) database.ErrorCount {
	if !strings.HasPrefix(info, "# Errorstats") {
		return database.ErrorCount{}
	}
	denials := database.ErrorCount{What: "logins or commands are denied"}
	for _, code := range []string{"NOPERM", "NOAUTH", "WRONGPASS"} {
		n, _ := parseNumber(strings.TrimPrefix(firstField(info, "errorstat_"+code), "count="))
		denials.Total += n
	}
	return denials
}
