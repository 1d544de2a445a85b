package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"murakumo/internal/config/tree"
)

// attributes are the settings of mrkmctl get and -s, with their names in Murakumo 0.6.1 and
// the keys of the file.
var attributes = []struct{ name, key string }{
	{"node_lifetime", "gossip-node-lifetime"},
	{"send_interval", "gossip-send-interval"},
	{"receive_timeout", "gossip-receive-timeout"},
	{"log_level", "log-level"},
}

// AttributeNames returns the names that Attribute and SetAttribute take.
func AttributeNames() []string {
	list := make([]string, len(attributes))
	for i, a := range attributes {
		list[i] = a.name
	}
	return list
}

func attributeKey(name string) (key[Config], error) {
	for _, a := range attributes {
		if a.name == name {
			i := slices.IndexFunc(topKeys, func(k key[Config]) bool { return k.name == a.key })
			return topKeys[i], nil
		}
	}
	return key[Config]{}, fmt.Errorf("no attribute %s: expected one of %s%s", tree.Quote(name), strings.Join(AttributeNames(), ", "), tree.Meant(name, AttributeNames()))
}

// CheckAttributeName returns an error that lists the names when there is no such attribute.
func CheckAttributeName(name string) error {
	_, err := attributeKey(name)
	return err
}

// Attribute returns the value of an attribute in the form of the file.
func (c *Config) Attribute(name string) (string, error) {
	k, err := attributeKey(name)
	if err != nil {
		return "", err
	}
	return k.form.print(c).Text, nil
}

// SetAttribute changes an attribute. The value has the form and the bounds of the file.
func (c *Config) SetAttribute(name, value string) error {
	k, err := attributeKey(name)
	if err != nil {
		return err
	}
	l := newLoader(Options{})
	k.form.read(l, tree.NewValue(k.name, value), c)
	if mistakes, ok := errors.AsType[Errors](l.Errors()); ok {
		return fmt.Errorf("%s: %s", name, mistakes[0].Message)
	}
	return nil
}

// ParseAttribute reads NAME=VALUE. Its error does not depend on the other attributes.
func ParseAttribute(text string) (name, value string, err error) {
	name, value, ok := strings.Cut(text, "=")
	name, value = strings.TrimSpace(name), strings.TrimSpace(value)
	if !ok || name == "" || value == "" {
		return "", "", fmt.Errorf("%s: expected name=value", tree.Quote(text))
	}
	return name, value, defaults("").SetAttribute(name, value)
}
