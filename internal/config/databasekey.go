package config

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
	"murakumo/internal/lib/proof"
)

// DatabaseKey is one entry of the key of a database. The zero value stands for the auth-key.
type DatabaseKey struct {
	Secret string
	File   string // from which it comes; "": the configuration itself
}

// ClusterKeyWord stands for the auth-key among the keys of a database. Alone, it shares the database on
// purpose. In a list, it lets a running database get its first key in the same steps as each later one.
const ClusterKeyWord = "auth-key"

// maxDatabaseKeys bounds the proof in the records of a host. A change of the key needs two.
const maxDatabaseKeys = 4

// databaseKeys is one key of a database, or several.
var databaseKeys = form[Database]{
	read: (*loader).databaseKey,
	print: func(d *Database) *tree.Node {
		if len(d.Keys) == 0 {
			return nil
		}
		return tree.Shortest(tree.List(d.Keys, func(k DatabaseKey) *tree.Node { return tree.Text(cmp.Or(k.File, k.Secret, ClusterKeyWord)) }))
	},
	schema: func() schema.Schema { return schema.OneOrMore(schema.Filled()) },
	values: "texts, paths",
}

// placedSecret is a secret with its place in the file.
type placedSecret struct {
	secret string
	at     tree.Value
}

// databaseKey reads the keys of a database. Messages never contain a secret.
func (l *loader) databaseKey(v tree.Value, d *Database) {
	const expected = "a text, a path that begins with /, the word " + ClusterKeyWord + ", or a sequence of them"
	entries := v.Entries()
	if len(entries) == 0 {
		l.Problem(v.Place, v.Key, "expected %s", expected)
	} else if len(entries) > maxDatabaseKeys {
		l.Problem(v.Place, v.Key, "has %d keys: at most %d are allowed", len(entries), maxDatabaseKeys)
	}
	for _, e := range entries {
		if e.Kind == tree.Scalar && e.Text == ClusterKeyWord {
			d.Keys = append(d.Keys, DatabaseKey{})
			continue
		}
		secret, path, ok := l.secretText(e, expected)
		switch {
		case ok:
			l.warnWeak(secret, e.Place, v.Key)
			l.databaseSecrets = append(l.databaseSecrets, placedSecret{secret, e})
			d.Keys = append(d.Keys, DatabaseKey{Secret: secret, File: path})
		case l.Running: // it continues without other files, but that would open the database
			l.Problem(e.Place, v.Key, "cannot be read")
		}
	}
}

// checkDatabaseKeys finds a key of a database that all hosts have.
func (l *loader) checkDatabaseKeys(c *Config) {
	for _, s := range l.databaseSecrets {
		if slices.Contains(c.AuthKeys, s.secret) {
			l.Problem(s.at.Place, s.at.Key, "is the auth-key, which every host has: use a new secret, such as that of `openssl rand -hex 16`. "+
				"To share the database with all hosts, or while it gets its first key, write the word %s", ClusterKeyWord)
		}
	}
}

// of returns the key for one alias. So databases that share a file have different passwords.
func (k DatabaseKey) of(alias string) string {
	h := hmac.New(sha256.New, []byte(k.Secret))
	h.Write([]byte("database " + alias))
	return hex.EncodeToString(h.Sum(nil))
}

// Keyring returns the keys with which the data hosts of an alias recognize each other. They are required
// unless the auth-key is among them. An alias without a database has none.
func (d *Duty) Keyring() (k proof.Keyring) {
	if d.Database == nil {
		return k
	}
	for _, key := range d.Database.Keys {
		if key.Secret != "" {
			k.Keys = append(k.Keys, key.of(d.Name))
		}
	}
	k.Required = len(k.Keys) > 0 && len(k.Keys) == len(d.Database.Keys)
	return k
}

// PasswordKeys returns the keys from which the passwords and certificates of a database follow. The
// first one is the current key.
func (d *Duty) PasswordKeys(authKeys []string) (all []string) {
	if len(d.Database.Keys) == 0 {
		return authKeys
	}
	for _, key := range d.Database.Keys {
		if key.Secret == "" {
			all = append(all, authKeys...)
		} else {
			all = append(all, key.of(d.Name))
		}
	}
	return all
}

// Keyrings returns the keys of all databases that have their own, by alias.
func (c *Config) Keyrings() map[string]proof.Keyring {
	all := map[string]proof.Keyring{}
	for i := range c.Duties {
		if k := c.Duties[i].Keyring(); len(k.Keys) > 0 {
			all[c.Duties[i].Name] = k
		}
	}
	return all
}

// keyLeaf returns the keys of a database for a comparison. The secret in the same file may have changed.
func (d *Database) keyLeaf(alias string) leaf {
	var value string
	for _, k := range d.Keys {
		value += k.File + "\n" + k.Secret + "\n\n"
	}
	return leaf{tree.Join(tree.Join(alias, d.Kind), "key"), value, count(len(d.Keys), "key")}
}
