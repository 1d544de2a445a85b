package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Salt and info of the key derivation. They are part of the protocol: nodes
// that differ here do not understand each other.
const (
	keySalt = "murakumo gossip"
	keyInfo = "packets and streams, AES-256-GCM"
)

// Keyring holds the ciphers of the auth-keys. The first encrypts, all decrypt.
// It is never changed, only replaced as a whole.
type Keyring []cipher.AEAD

// byteOrderMark begins UTF-8 files of some editors.
const byteOrderMark = "\ufeff"

// NewKeyring derives one AES-256 key from each auth-key text, which may have any
// length. HKDF does not make a guessable text harder to guess.
func NewKeyring(texts []string) (Keyring, error) {
	if len(texts) == 0 {
		return nil, errors.New("gossip: no auth-key is set, and without one any host could join; set auth-key")
	}
	for i, text := range texts {
		if text == "" {
			return nil, fmt.Errorf("gossip: auth-key %d of %d is empty; set it or remove it", i+1, len(texts))
		}
	}
	texts = slices.Concat(texts, otherForms(texts))
	ring := make(Keyring, len(texts))
	for i, text := range texts {
		key, err := DeriveKey(text)
		if err != nil {
			return nil, fmt.Errorf("gossip: deriving a key from auth-key %d: %w", i+1, err)
		}
		block, err := aes.NewCipher(key)
		if err != nil {
			return nil, fmt.Errorf("gossip: auth-key %d: %w", i+1, err)
		}
		if ring[i], err = cipher.NewGCMWithRandomNonce(block); err != nil {
			return nil, fmt.Errorf("gossip: auth-key %d: %w", i+1, err)
		}
	}
	return ring, nil
}

// otherForms returns each text with a byte order mark if it has none, and without if it has one. An editor may have saved
// the key file of one host with a mark. Its own packets must not change, because hosts with the same file
// expect them as they are. So every host also decrypts with the other form.
func otherForms(texts []string) (forms []string) {
	for _, text := range texts {
		if plain, marked := strings.CutPrefix(text, byteOrderMark); !marked {
			forms = append(forms, byteOrderMark+text)
		} else if plain != "" {
			forms = append(forms, plain)
		}
	}
	return forms
}

// DeriveKey returns the AES-256 key of an auth-key.
func DeriveKey(text string) ([]byte, error) {
	return hkdf.Key(sha256.New, []byte(text), []byte(keySalt), keyInfo, 32)
}
