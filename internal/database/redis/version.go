package redis

import (
	"regexp"

	"murakumo/internal/database/dbreport"
)

// versionFields are the fields of INFO server that have a version. Valkey goes first, because it also
// reports the version of Redis that it is compatible with.
var versionFields = []struct{ server, field string }{
	{dbreport.Valkey, "valkey_version"},
	{dbreport.Redis, "redis_version"},
}

var versionNumber = regexp.MustCompile(`^\d{1,4}\.\d{1,4}\.\d{1,4}`)

// parseVersion returns the name and the version of the server, given the response to INFO server.
func parseVersion(info string) (server, version string) {
	for _, v := range versionFields {
		if number := versionNumber.FindString(firstField(info, v.field)); number != "" {
			return v.server, number
		}
	}
	return "", ""
}
