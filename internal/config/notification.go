package config

import (
	"fmt"
	"math"
	"net/mail"
	"strings"
	"time"

	"murakumo/internal/config/address"
	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
)

// Notification has the destinations of notices: Recipients by mail, unless Host is empty, and
// Webhooks.
type Notification struct {
	Host        string
	Port        uint16
	TLS         MailTLS
	CAFile      string // "": the authorities of the system
	Helo        string
	Account     string
	Password    string
	Sender      string
	Recipients  []string
	OpenTimeout time.Duration
	ReadTimeout time.Duration
	Webhooks    []Webhook
}

// MailTLS is how TLS is used with the mail server.
type MailTLS uint8

// The ways to use TLS.
const (
	TLSAuto     MailTLS = iota // STARTTLS if the server offers it
	TLSRequired                // STARTTLS or no mail
	TLSImplicit                // TLS from the start
)

// String returns the value in the form of the file.
func (m MailTLS) String() string { return mailTLS[m] }

var mailTLS = []string{TLSAuto: "auto", TLSRequired: "required", TLSImplicit: "implicit"}

// submissions is the port of mail over implicit TLS (RFC 8314 §3.3).
const submissions = 465

var notification = form[Config]{
	read: (*loader).notification,
	print: func(c *Config) *tree.Node {
		if c.Notification == nil {
			return nil
		}
		n := printKeys(notificationKeys, c.Notification)
		if c.Notification.Host == "" { // webhooks alone
			n.Fields = n.Fields[len(n.Fields)-1:]
		}
		return n
	},
	schema: func() schema.Schema { return object(notificationKeys).With("anyOf", schema.HasEach("host", "webhook")) },
	values: "a mapping",
}

func (l *loader) notification(v tree.Value, c *Config) {
	n := withDefaults(notificationKeys)
	given := readKeys(l, v, notificationKeys, &n)
	if given == nil {
		return
	}
	_, posts := given["webhook"]
	if mail := len(given) > 1 || !posts; mail {
		for _, name := range []string{"host", "recipients"} {
			if _, ok := given[name]; !ok {
				l.Problem(v.KeyAt, v.Key, "%s is missing", name)
			}
		}
	}
	if r, ok := given["recipients"]; ok && r.IsBlank() {
		l.Wrong(r, "a mail address")
	}
	a, p := given["account"], given["password"]
	switch {
	case p.Node != nil && a.Node == nil:
		l.Problem(p.Place, p.Key, "account is missing")
	case a.Node != nil && (p.Node == nil || p.Kind == tree.Scalar && p.Text == ""):
		l.Problem(a.Place, a.Key, "password is missing")
	}
	if _, ok := given["port"]; !ok && n.TLS == TLSImplicit {
		n.Port = submissions
	}
	c.Notification = &n
}

var notificationKeys = []key[Notification]{
	{"host", of(func(n *Notification) *string { return &n.Host }, mailHost), "", AtReload, Own,
		"The SMTP server; required for mail."},
	{"port", of(func(n *Notification) *uint16 { return &n.Port }, integer[uint16](1, math.MaxUint16)), "25", AtReload, Own,
		"With `tls: implicit` the default is 465."},
	{"tls", of(func(n *Notification) *MailTLS { return &n.TLS }, ordinal[MailTLS](mailTLS...)), "auto", AtReload, Own,
		"`auto`: STARTTLS if the server offers it; `required`: STARTTLS or no mail; `implicit`: TLS from the start."},
	{"ca-file", of(func(n *Notification) *string { return &n.CAFile }, certificates), "", AtReload, Own,
		"PEM file with the authorities that may sign the server's certificate; without it those of the system."},
	{"helo", of(func(n *Notification) *string { return &n.Helo }, oneWord("a host name")), "", AtReload, Own,
		"Name for the greeting; without it this host's name with its domain, or its address."},
	{"account", of(func(n *Notification) *string { return &n.Account }, oneWord("an account's name")), "", AtReload, Own,
		"Account to log in with."},
	{"password", of(func(n *Notification) *string { return &n.Password }, textBy("a text", (*loader).password)).hidden(), "", AtReload, Own,
		"Its password; required with `account`."},
	{"sender", of(func(n *Notification) *string { return &n.Sender }, mailAddress), "murakumo@localhost.localdomain", AtReload, Own,
		"Sender of the mails."},
	{"recipients", of(func(n *Notification) *[]string { return &n.Recipients }, mailAddresses), "", AtReload, Own,
		"Recipients; required for mail."},
	{"open_timeout", of(func(n *Notification) *time.Duration { return &n.OpenTimeout }, duration(100*time.Millisecond, time.Hour)), "30", AtReload, Own,
		"Time to connect."},
	{"read_timeout", of(func(n *Notification) *time.Duration { return &n.ReadTimeout }, duration(100*time.Millisecond, time.Hour)), "60", AtReload, Own,
		"Time for the conversation after that."},
	{"webhook", of(func(n *Notification) *[]Webhook { return &n.Webhooks }, webhookList), "", AtReload, Own,
		"Where changes are posted (below)."},
}

var mailAddress = form[string]{
	read: func(l *loader, v tree.Value, into *string) {
		text, ok := l.Text(v, "a mail address")
		if !ok {
			return
		}
		address, err := readMailAddress(l, text)
		if err != nil {
			l.Problem(v.Place, v.Key, "%s", err)
			return
		}
		*into = address
	},
	print:  func(address *string) *tree.Node { return mailbox(*address) },
	schema: schema.Text,
	values: "a mail address",
}

var mailAddresses = listing("mail addresses", "a mail address", readMailAddress, mailbox)

func readMailAddress(_ *loader, text string) (string, error) {
	a, err := mail.ParseAddress(text)
	if err != nil {
		return "", fmt.Errorf("expected a mail address, found %s", tree.Quote(text))
	}
	return a.Address, nil
}

const mailHostForm = "a host name or an address; the port has a key of its own"

var mailHost = oneWord(mailHostForm).also(func(l *loader, v tree.Value, host *string) {
	if err := address.CheckHost(*host); *host != "" && err != nil {
		l.Wrong(v, mailHostForm)
		*host = ""
	}
})

// password reads a secret. It can contain blanks, and no message shows it.
func (l *loader) password(v tree.Value, into *string) {
	if v.Kind != tree.Scalar || strings.ContainsAny(v.Text, "\r\n\x00") {
		l.Problem(v.Place, v.Key, "expected a text of one line")
		return
	}
	l.noteSecret(v.Source)
	*into = v.Text
}
