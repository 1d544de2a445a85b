package config

import (
	"fmt"
	"strings"

	"murakumo/internal/config/tree"
)

// maxInterfaceName is the length in bytes of the longest alternative name of an interface.
const maxInterfaceName = 127

var linkList = shortest(listing("names of interfaces, one or several", "the name of an interface, or several", func(_ *loader, text string) (string, error) {
	if text == "" || len(text) > maxInterfaceName || strings.ContainsAny(text, "/: \t") {
		return "", fmt.Errorf("%s is not the name of an interface", tree.Quote(text))
	}
	return text, nil
}, tree.Text))
