package ec2

import (
	"bytes"
	"cmp"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"

	"murakumo/internal/textfile"
)

// misreadFile returns a shared file that an editor saved in a form that the SDK cannot read, with what to do, to add it
// to an error. It returns "" if there is none.
func misreadFile() string {
	for _, file := range []string{
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename()),
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename()),
	} {
		text, _, _ := textfile.Read(file, textfile.MaxSize) // it is optional
		if bytes.ContainsRune(text, '\r') && !bytes.ContainsRune(text, '\n') {
			return fmt.Sprintf("%s has the line ends of old Macs, so all of it is one line: save it with those of Unix; ", file)
		}
		if saved := textfile.Encoding(text); saved != "" {
			return fmt.Sprintf("%s was saved %s, so its first profile is not found: save it as plain UTF-8; ", file, saved)
		}
	}
	return ""
}
