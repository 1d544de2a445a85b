package redis

import "testing"

func TestConfigError(t *testing.T) {
	const banner = "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***\n"
	const number = banner + "Reading the configuration file, at line 12\n"
	const line = number + ">>> 'secret'\n"
	for output, want := range map[string]string{
		line + "dbfilename can't be a path, just a filename\n":       "line 12 of its configuration: dbfilename can't be a path, just a filename",
		line + "Error in user declaration '>secret': Syntax error\n": "line 12 of its configuration: Error in user declaration …",
		banner + "replicaof directive not allowed in cluster mode\n": "its configuration: replicaof directive not allowed in cluster mode",

		number:     "",
		line:       "",
		"secret\n": "",
		logOf("7", "# a script logs") + line + "what it likes\n": "",
	} {
		if got := configError(output); got != want {
			t.Errorf("%sgot %q, want %q", output, got, want)
		}
	}
}
